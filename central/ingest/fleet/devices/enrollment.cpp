#include "central/ingest/fleet/devices/enrollment.hpp"

#include <algorithm>
#include <expected>
#include <optional>

#include <fmt/format.h>
#include <openssl/crypto.h>

#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/devices/admission.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/fleet/devices/controller_rows.hpp"
#include "central/ingest/fleet/devices/image_tokens.hpp"
#include "central/ingest/fleet/devices/problems.hpp"
#include "central/ingest/fleet/devices/token_placement.hpp"
#include "central/ingest/settle/core/problems.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/spdlog.hpp"
#include "common/strings.hpp"

namespace tapline::fleet {

namespace {

constexpr std::chrono::milliseconds enrollment_lock_timeout{2'000};
constexpr std::chrono::milliseconds enrollment_statement_timeout{10'000};

struct EnrollmentRow {
    std::string controller;
    pg::Bytes code_hash;
    bool is_current = false;
    bool has_attempts_left = false;
    std::optional<pg::Bytes> used_key;
    std::string certificate_pem;
    std::string certificate_state;
};

constexpr pg::Statement find_code{
    "enroll_find",
    "SELECT e.controller, e.code_hash, e.expires_at > now() AND e.cancelled_at IS NULL,"
    " e.attempts < e.max_attempts, e.used_key, k.pem, k.state"
    " FROM tapline.enrollment e LEFT JOIN tapline.certificate k ON k.fingerprint = e.fingerprint"
    " WHERE e.code_id = $1::text FOR UPDATE OF e"};

constexpr pg::Statement count_failure{
    "enroll_fail",
    "UPDATE tapline.enrollment SET attempts = attempts + 1 WHERE code_id = $1::text"};

constexpr pg::Statement add_enrolled_certificate{
    "enroll_cert",
    "INSERT INTO tapline.certificate"
    " (fingerprint, controller, serial, key_hash, not_after, state, origin, pem) VALUES"
    " ($1::bytea, $2::text, $3::text, $4::bytea, to_timestamp($5::bigint / 1000.0), 'valid',"
    " $6::text, $7::text)"};

// Who enrols a name again puts another device in the old one's place.
constexpr pg::Statement supersede{
    "enroll_super",
    "UPDATE tapline.certificate SET state = 'revoked', revoked_at = now(),"
    " revoked_reason = 'superseded' WHERE controller = $1::text AND key_hash <> $2::bytea"
    " AND state <> 'revoked'"};

constexpr pg::Statement use_code{
    "enroll_use",
    "UPDATE tapline.enrollment SET used_at = now(), used_key = $2::bytea, fingerprint = $3::bytea"
    " WHERE code_id = $1::text"};

constexpr pg::Statement set_enrolled{
    "enroll_ctl",
    "UPDATE tapline.controller SET status = 'enrolled', status_reason = 'enrolled with a code',"
    " status_by = $2::text, status_at = now(), agent_version = $3::text, last_seen = now()"
    " WHERE name = $1::text"};

struct ImageTokenRow {
    pg::Bytes code_hash;
    bool is_revoked = false;
    bool is_expired = false;
    bool is_used_up = false;
};

constexpr std::string_view lock_image_token_sql =
    "SELECT code_hash, revoked_at IS NOT NULL, expires_at <= now(), used_devices >= max_devices"
    " FROM tapline.image_token WHERE token_id = $1 FOR NO KEY UPDATE";

struct ImageDevice {
    std::string name;
    std::string certificate_pem;
    std::string certificate_state;
};

constexpr std::string_view find_image_device_sql =
    "SELECT k.controller, k.pem, k.state FROM tapline.image_token_use u"
    " JOIN tapline.certificate k ON k.fingerprint = u.fingerprint"
    " WHERE u.token_id = $1 AND k.key_hash = $2::bytea";

constexpr std::string_view add_pending_controller_sql = R"sql(
INSERT INTO tapline.controller (name, status, status_reason, status_by, status_at, agent_version, bar)
VALUES ($1, 'pending', 'enrolled with image token ' || $2, $3, now(), $4,
    (SELECT t.bar FROM tapline.image_token t WHERE t.token_id = $2)) ON CONFLICT (name) DO NOTHING
)sql";

constexpr std::string_view use_image_token_sql = R"sql(
WITH counted AS (UPDATE tapline.image_token SET used_devices = used_devices + 1 WHERE token_id = $1),
pending AS (UPDATE tapline.certificate SET state = 'pending' WHERE fingerprint = $2::bytea)
INSERT INTO tapline.image_token_use (token_id, fingerprint) VALUES ($1, $2::bytea)
)sql";

constexpr std::string_view newest_expiry_ms_sql =
    "SELECT coalesce(extract(epoch FROM max(not_after)) * 1000, 0)::bigint FROM tapline.certificate"
    " WHERE controller = $1 AND key_hash = $2::bytea";

std::optional<pki::Request> read_request(const std::string& pem) {
    try {
        return pki::Request::from_pem(pem);
    } catch (const Error& failure) {
        if (failure.kind() != ErrorKind::protocol) {
            throw;
        }
        return std::nullopt;
    }
}

wire::Enrolled answer(
    pg::Session& session, const Issuer& issuer, const std::string& name, std::string pem
) {
    wire::Enrolled enrolled;
    enrolled.name = name;
    enrolled.certificate = std::move(pem);
    enrolled.roots = issuer.roots;
    for (const auto row : session.exec(select_taps, name)) {
        enrolled.taps.push_back(row.integer(0));
    }
    const SystemClock clock;
    enrolled.server_utc_ms = clock.now_utc().time_since_epoch().count();
    return enrolled;
}

pki::Certificate issue(
    pg::Session& session,
    const Issuer& issuer,
    const pki::Request& request,
    const std::string& name,
    const char* origin
) {
    const SystemClock clock;
    auto made =
        trust::issue_client(issuer.authority, request, name, clock.now_utc(), issuer.lifetime);
    const std::int64_t until_ms = made.not_after().time_since_epoch().count();
    session.exec(
        add_enrolled_certificate,
        settle::bytea_of(made.fingerprint()),
        name,
        made.serial(),
        settle::bytea_of(made.public_hash()),
        until_ms,
        origin,
        made.pem()
    );
    return made;
}

/// Failed tries are part of the record, so this commits what the caller has open.
wire::Problem refuse(
    pg::Session& session,
    pg::Transaction& transaction,
    const std::string& code_id,
    const std::string& controller,
    const std::string& from,
    wire::Problem problem
) {
    session.exec(count_failure, code_id);
    session.exec(insert_event, controller, "refused", from, problem.code);
    transaction.commit();
    spdlog::warn("enrolling {} from {}: {}", printable(controller), from, problem.code);
    return problem;
}

bool same(const std::string& left, const RowHash& right) {
    return left.size() == right.size() &&
           CRYPTO_memcmp(left.data(), right.data(), right.size()) == 0;
}

/// Returns the new controller's name. A name that is taken gets a random suffix: copies of an image
/// share their host name, and an image token must never replace a device.
std::string add_pending_controller(
    pg::Session& session, const wire::EnrollRequest& request, const std::string& from
) {
    constexpr std::size_t max_stem_chars = 57;
    constexpr std::size_t suffix_chars = 6;
    std::string stem = request.name.substr(0, max_stem_chars);
    const auto is_illegal = [](char c) { return !is_controller_name(std::string_view(&c, 1)); };
    std::replace_if(stem.begin(), stem.end(), is_illegal, '-');
    // On a command line, a leading dash would make the name an option.
    stem = std::string(trimmed(stem, "-."));
    if (stem.empty()) {
        stem = "device";
    }
    const std::string id = code_id(request.code);
    const std::string reported = printable(request.agent_version, 200);
    for (const auto& name : {stem, stem + "-" + lower_case(pki::random_code(suffix_chars))}) {
        if (session.query(add_pending_controller_sql, name, id, from, reported).affected() > 0) {
            return name;
        }
    }
    throw Error(ErrorKind::unreachable, "name_taken", "a random name was taken", "try again");
}

ImageDevice add_image_device(
    pg::Session& session,
    const Issuer& issuer,
    const wire::EnrollRequest& request,
    const pki::Request& csr,
    const std::string& from
) {
    const std::string id = code_id(request.code);
    const std::string name = add_pending_controller(session, request, from);
    session.query(add_taps_sql, name, "{" + joined(request.taps, ",") + "}");
    const auto made = issue(session, issuer, csr, name, "enrolled");
    session.query(use_image_token_sql, id, settle::bytea_of(made.fingerprint()));
    const auto detail = fmt::format("certificate {}, image token {}", made.serial(), id);
    session.exec(insert_event, name, "enrolled", from, detail);
    return {name, made.pem(), "pending"};
}

/// Runs in the caller's transaction. Wrong codes don't lock an image token, because one mistyped
/// card would then shut out all the others.
wire::Outcome<wire::Enrolled> enroll_with_image_token(
    pg::Session& session,
    const Issuer& issuer,
    const wire::EnrollRequest& request,
    const pki::Request& csr,
    const std::string& from
) {
    const std::string id = code_id(request.code);
    const auto tokens = pg::decode_all<ImageTokenRow>(session.query(lock_image_token_sql, id));
    if (tokens.empty() || !same(tokens[0].code_hash.value, code_hash(request.code))) {
        return std::unexpected(problems::code_wrong());
    }
    // A known key has lost central's answer and asks again.
    const auto known =
        session.query(find_image_device_sql, id, settle::bytea_of(csr.public_hash()));
    if (tokens[0].is_revoked || (known.empty() && tokens[0].is_expired)) {
        return std::unexpected(problems::code_expired());
    }
    if (known.empty() && tokens[0].is_used_up) {
        return std::unexpected(problems::code_used_up());
    }
    const auto is_tap = [](std::int64_t tap) { return tap >= 0 && tap <= INT32_MAX; };
    if (!std::all_of(request.taps.begin(), request.taps.end(), is_tap)) {
        return std::unexpected(
            settle::problems::bad_request("bad_request", "a tap's number is out of range")
        );
    }
    const auto device = known.empty() ? add_image_device(session, issuer, request, csr, from)
                                      : pg::decode<ImageDevice>(known[0]);
    if (device.certificate_state == "revoked") {
        return std::unexpected(problems::revoked(device.name));
    }
    auto enrolled = answer(session, issuer, device.name, device.certificate_pem);
    enrolled.pending = device.certificate_state == "pending";
    return enrolled;
}

void log_image_enrollment(const wire::Outcome<wire::Enrolled>& outcome, const std::string& from) {
    if (outcome) {
        spdlog::info("enrolled {} from {} with an image token", outcome->name, from);
    } else {
        spdlog::warn("enrolling from {}: {}", from, outcome.error().code);
    }
}

/// A device with a read-only root presents its first certificate again after each reboot.
UtcTime newest_expiry(pg::Session& session, const Caller& caller) {
    const auto rows =
        session.query(newest_expiry_ms_sql, caller.name, settle::bytea_of(caller.key_hash));
    return std::max(caller.not_after, UtcTime(std::chrono::milliseconds(rows[0].integer(0))));
}

}  // namespace

wire::Outcome<wire::Enrolled> enroll(
    pg::Session& session,
    const Issuer& issuer,
    const wire::EnrollRequest& request,
    const std::string& from
) {
    const auto csr = read_request(request.csr);
    if (!csr) {
        return std::unexpected(problems::malformed_request());
    }
    const std::string id = code_id(request.code);
    pg::Transaction transaction(session);
    session.set_local_timeouts(enrollment_lock_timeout, enrollment_statement_timeout);
    const auto found = session.exec(find_code, id);
    if (found.empty()) {
        auto outcome = enroll_with_image_token(session, issuer, request, *csr, from);
        transaction.commit();
        log_image_enrollment(outcome, from);
        return outcome;
    }
    const auto row = pg::decode<EnrollmentRow>(found[0]);
    const std::string& name = row.controller;
    const auto no = [&](wire::Problem problem) {
        return std::unexpected(refuse(session, transaction, id, name, from, std::move(problem)));
    };
    if (!row.has_attempts_left) {
        // Not written down any more: who goes on trying must not fill the table.
        spdlog::warn("enrolling {} from {}: code_locked", printable(name), from);
        return std::unexpected(problems::code_locked());
    }
    if (!same(row.code_hash.value, code_hash(request.code))) {
        return no(problems::code_wrong());
    }
    if (!row.is_current) {
        return no(problems::code_expired());
    }
    const RowHash key = csr->public_hash();
    if (row.used_key) {
        const bool repeated = same(row.used_key->value, key) && row.certificate_state == "valid";
        if (!repeated) {
            return no(problems::code_used());
        }
        session.exec(insert_event, name, "repeated", from, "");
        auto enrolled = answer(session, issuer, name, row.certificate_pem);
        transaction.commit();
        return enrolled;
    }
    const auto made = issue(session, issuer, *csr, name, "enrolled");
    session.exec(supersede, name, settle::bytea_of(key));
    session.exec(use_code, id, settle::bytea_of(key), settle::bytea_of(made.fingerprint()));
    apply_placement(session, name, id);
    session.exec(set_enrolled, name, from, printable(request.agent_version, 200));
    session.exec(insert_event, name, "enrolled", from, "certificate " + made.serial());
    auto enrolled = answer(session, issuer, name, made.pem());
    transaction.commit();
    spdlog::info("enrolled {} from {}: certificate {}", name, from, made.serial());
    return enrolled;
}

wire::Outcome<wire::Enrolled> renew(
    pg::Session& session,
    const Issuer& issuer,
    const Caller& caller,
    const wire::RenewRequest& request
) {
    const auto csr = read_request(request.csr);
    if (!csr) {
        return std::unexpected(problems::malformed_request());
    }
    if (csr->public_hash() != caller.key_hash) {
        return std::unexpected(problems::not_same_key());
    }
    const SystemClock clock;
    if (clock.now_utc() > newest_expiry(session, caller) + issuer.grace) {
        return std::unexpected(problems::grace_over());
    }
    switch (admit(session, caller)) {
        case Standing::revoked:
            return std::unexpected(problems::revoked(caller.name));
        case Standing::pending:
            return std::unexpected(problems::pending(caller.name));
        case Standing::enrolled:
            break;
    }
    pg::Transaction transaction(session);
    session.set_local_timeouts(enrollment_lock_timeout, enrollment_statement_timeout);
    const auto made = issue(session, issuer, *csr, caller.name, "renewed");
    session.exec(insert_event, caller.name, "renewed", "device", "certificate " + made.serial());
    auto enrolled = answer(session, issuer, caller.name, made.pem());
    transaction.commit();
    return enrolled;
}

}  // namespace tapline::fleet
