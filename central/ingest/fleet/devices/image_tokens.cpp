#include "central/ingest/fleet/devices/image_tokens.hpp"

#include <string_view>

#include "central/db/pg/decode.hpp"
#include "central/ingest/fleet/devices/bars.hpp"
#include "central/ingest/fleet/devices/code.hpp"
#include "central/ingest/settle/core/stored_hash.hpp"
#include "common/error.hpp"
#include "common/net/pki.hpp"

namespace tapline::fleet {

namespace {

constexpr std::string_view create_image_token_sql = R"sql(
INSERT INTO tapline.image_token (token_id, code_hash, max_devices, expires_at, created_by)
VALUES ($1, $2::bytea, $3::int, now() + make_interval(days => $4::int), $5)
RETURNING to_char(expires_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"')
)sql";

constexpr std::string_view list_image_tokens_sql = R"sql(
SELECT token_id,
    CASE WHEN revoked_at IS NOT NULL THEN 'revoked' WHEN expires_at <= now() THEN 'expired'
         WHEN used_devices >= max_devices THEN 'used_up' ELSE 'valid' END,
    used_devices, max_devices, to_char(expires_at AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"'), created_by, bar
FROM tapline.image_token ORDER BY created_at, token_id
)sql";

constexpr std::string_view revoke_image_token_sql = R"sql(
UPDATE tapline.image_token SET revoked_at = coalesce(revoked_at, now()), revoked_by = coalesce(revoked_by, $2)
WHERE token_id = upper($1)
)sql";

constexpr std::string_view pending_image_devices_sql = R"sql(
SELECT c.name FROM tapline.image_token t
JOIN tapline.image_token_use u ON u.token_id = t.token_id
JOIN tapline.certificate k ON k.fingerprint = u.fingerprint
JOIN tapline.controller c ON c.name = k.controller
WHERE t.revoked_at IS NULL AND k.state = 'pending' AND c.status = 'pending' ORDER BY c.name
)sql";

}  // namespace

NewImageToken create_image_token(
    pg::Session& session,
    std::int64_t max_devices,
    std::int64_t days,
    const std::string& who,
    const std::string& bar_name
) {
    const std::string code = pki::random_code(code_chars);
    const std::string hash = settle::bytea_of(code_hash(code));
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    const auto rows =
        session.query(create_image_token_sql, code_id(code), hash, max_devices, days, who);
    if (!bar_name.empty()) {
        const std::string spelling = bar_spelling(session, bar_name);
        create_bar(session, spelling);
        session.query(
            "UPDATE tapline.image_token SET bar = btrim($2) WHERE token_id = $1",
            code_id(code),
            spelling
        );
    }
    transaction.commit();
    return {code, std::string(rows[0].text(0))};
}

std::vector<ImageToken> list_image_tokens(pg::Session& session) {
    return pg::decode_all<ImageToken>(session.run(list_image_tokens_sql));
}

std::vector<std::string> usable_tokens_before(pg::Session& session, UtcTime time) {
    return pg::decode_all<std::string>(session.query(
        "SELECT token_id FROM tapline.image_token WHERE created_at < $1::timestamptz AND "
        "revoked_at IS NULL AND expires_at > now() AND used_devices < max_devices ORDER BY 1",
        format_utc(time)
    ));
}

void revoke_image_token(
    pg::Session& session, const std::string& id, const std::string& who, bool dry_run
) {
    pg::Transaction transaction(session, "SET LOCAL synchronous_commit = on");
    if (session.query(revoke_image_token_sql, id, who).affected() == 0) {
        // The message leaves the id out, because it may be a whole token.
        throw Error(
            ErrorKind::usage,
            "unknown_token",
            "no image token has this id",
            "`tapline-central devices token list` shows the ids"
        );
    }
    if (!dry_run) {
        transaction.commit();
    }
}

std::vector<std::string> pending_image_devices(pg::Session& session) {
    return pg::decode_all<std::string>(session.run(pending_image_devices_sql));
}

}  // namespace tapline::fleet
