// How the files of a key conversion are recognised.
#pragma once

#include <string>

#include "common/revision/digest.hpp"

namespace tapline::lint {

/// A comment, so it isn't part of the digest that it names.
[[nodiscard]] inline std::string seal_of(const revision::Revision& revision) {
    return "-- Written by `rekey write` with the digest " + revision::digest(revision) + '\n';
}

/// Whether `rekey write` wrote this revision, and nobody has edited its SQL since.
[[nodiscard]] inline bool is_sealed(const revision::Revision& revision) {
    const std::string& text = revision.upgrade.raw;
    // The first search spares other files the digest.
    return text.find("`rekey write`") != std::string::npos &&
           text.find(seal_of(revision)) != std::string::npos;
}

}  // namespace tapline::lint
