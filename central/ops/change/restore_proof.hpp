// Proves on the upgraded copy that a change leaves a database that can be backed up and restored.
#pragma once

#include "central/ops/change/rehearse.hpp"

namespace tapline::change {

/// `before` is the copy's schema before the steps. Plain columns, keys and indexes need no dump,
/// and the rows of a large table are dumped only if the change could affect their restore. Throws
/// Error{refused, "not_restorable"}, which names the object.
void prove_restorable(const RehearsedCopy& copy, const catalog::Catalog& before);

}  // namespace tapline::change
