// How the files of a key conversion are recognised.
#pragma once

namespace tapline::lint {

inline constexpr const char* rekey_seal_prefix = "-- Written by `rekey write` with the digest ";

}  // namespace tapline::lint
