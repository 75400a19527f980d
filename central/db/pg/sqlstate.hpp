// The values of Error::sqlstate() that we branch on, under PostgreSQL's names for them.
#pragma once

namespace tapline::pg::sqlstate {

inline constexpr const char* feature_not_supported = "0A000";
inline constexpr const char* numeric_value_out_of_range = "22003";
inline constexpr const char* invalid_parameter_value = "22023";
inline constexpr const char* invalid_text_representation = "22P02";
inline constexpr const char* foreign_key_violation = "23503";
inline constexpr const char* unique_violation = "23505";
inline constexpr const char* check_violation = "23514";
inline constexpr const char* serialization_failure = "40001";
inline constexpr const char* insufficient_privilege = "42501";
inline constexpr const char* invalid_name = "42602";
inline constexpr const char* duplicate_database = "42P04";
inline constexpr const char* object_in_use = "55006";
inline constexpr const char* lock_not_available = "55P03";

}  // namespace tapline::pg::sqlstate
