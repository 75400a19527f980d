// A Session fixes a few settings for our own statements. The user's SQL gets the database's
// settings instead: those that psql would have with the same URL and role.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "central/db/pg/connect_options.hpp"

namespace tapline::pg {

/// Both last until the end of the transaction. See also Session::reset_settings().
inline constexpr std::string_view database_settings_sql =
    "SET LOCAL TimeZone TO DEFAULT; SET LOCAL DateStyle TO DEFAULT; "
    "SET LOCAL bytea_output TO DEFAULT; SET LOCAL standard_conforming_strings TO DEFAULT";
inline constexpr std::string_view fixed_settings_sql =
    "SET LOCAL TimeZone = 'UTC'; SET LOCAL DateStyle = 'ISO, YMD'; "
    "SET LOCAL bytea_output = 'hex'; SET LOCAL standard_conforming_strings = on";

/// Turns each SET LOCAL in one of our own texts into a SET.
[[nodiscard]] std::string for_session(std::string_view local_sql);

/// Connects and returns the settings that can change the result of a statement, by name. They
/// include custom ones, such as app.vat, that are set for the database or the role.
[[nodiscard]] std::map<std::string, std::string> read_database_settings(
    const ConnectOptions& options
);

/// Gives those settings of `source` to the login role of `target`, in that database only. Returns
/// the options with which to connect to it. A value that the target rejects is reported on stderr.
[[nodiscard]] ConnectOptions copy_settings(const ConnectOptions& source, ConnectOptions target);

}  // namespace tapline::pg
