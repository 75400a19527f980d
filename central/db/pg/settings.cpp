#include "central/db/pg/settings.hpp"

#include <boost/algorithm/string/replace.hpp>
#include <fmt/format.h>

#include "central/db/pg/session.hpp"
#include "common/error.hpp"
#include "common/log.hpp"

namespace tapline::pg {

namespace {

// Time limits and default_transaction_read_only are left out: they would only make a trial fail.
constexpr std::string_view standard_settings_sql = R"sql(
SELECT name, current_setting(name) FROM unnest(ARRAY[
    'TimeZone', 'timezone_abbreviations', 'DateStyle', 'IntervalStyle', 'search_path',
    'bytea_output', 'extra_float_digits', 'lc_monetary', 'lc_numeric', 'lc_time', 'xmlbinary',
    'xmloption', 'default_text_search_config', 'default_tablespace', 'default_table_access_method',
    'check_function_bodies', 'row_security', 'standard_conforming_strings', 'backslash_quote',
    'array_nulls', 'transform_null_equals', 'quote_all_identifiers']) AS name
)sql";
constexpr std::string_view custom_setting_names_sql = R"sql(
SELECT DISTINCT name FROM pg_db_role_setting s, unnest(s.setconfig) AS setting, split_part(setting, '=', 1) AS name
WHERE s.setdatabase IN (0, (SELECT oid FROM pg_database WHERE datname = current_database()))
    AND s.setrole IN (0, (SELECT oid FROM pg_roles WHERE rolname = session_user))
    AND name LIKE '%.%' AND name NOT LIKE 'tapline.%'
)sql";
// FROM CURRENT spares us the quoting of lists. A role's setting outranks the database's.
constexpr std::string_view try_setting_sql = R"sql(
SELECT format('ALTER ROLE SESSION_USER IN DATABASE %I SET %I FROM CURRENT', current_database(), $1::text)
FROM set_config($1::text, $2, true)
)sql";

std::map<std::string, std::string> read_settings(Session& session) {
    std::map<std::string, std::string> values;
    const Transaction transaction(session, database_settings_sql);
    for (const Row row : session.run(standard_settings_sql)) {
        values.emplace(row.text(0), row.text(1));
    }
    for (const Row row : session.run(custom_setting_names_sql)) {
        const Savepoint savepoint(session);
        try {
            const Result value = session.query("SELECT current_setting($1, true)", row.text(0));
            values.emplace(row.text(0), value[0].text(0));
        } catch (const Error& error) {
            // An extension may hide its settings from this role.
            if (error.code() != "insufficient_privilege") {
                throw;
            }
        }
    }
    return values;
}

void store_setting(
    Session& session, ConnectOptions& options, const std::string& name, const std::string& value
) {
    Transaction transaction(session);
    const Result alter = session.query(try_setting_sql, name, value);
    // Only a superuser may store a custom setting.
    if (name.find('.') != std::string::npos) {
        options.variables[name] = value;
        return;
    }
    session.run(fmt::format("SET LOCAL ROLE NONE; {}", alter[0].text(0)));
    transaction.commit();
}

}  // namespace

std::string for_session(std::string_view local_sql) {
    return boost::replace_all_copy(std::string(local_sql), "SET LOCAL ", "SET ");
}

std::map<std::string, std::string> read_database_settings(const ConnectOptions& options) {
    Session session(options);
    return read_settings(session);
}

ConnectOptions copy_settings(const ConnectOptions& source, ConnectOptions target) {
    Session session(target);
    const auto present = read_settings(session);
    for (const auto& [name, value] : read_database_settings(source)) {
        if (present.contains(name) && present.at(name) == value) {
            continue;
        }
        try {
            store_setting(session, target, name, value);
        } catch (const Error& error) {
            if (error.kind() != ErrorKind::pg) {
                throw;
            }
            fmt::print(
                stderr,
                "warning: the scratch database runs without the setting {}: {}\n",
                name,
                printable(error.what())
            );
        }
    }
    return target;
}

}  // namespace tapline::pg
