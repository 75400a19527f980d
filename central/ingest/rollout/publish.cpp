#include "central/ingest/rollout/publish.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/texts.hpp"
#include "central/ingest/rollout/store.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/tap_statements.hpp"
#include "common/strings.hpp"

namespace tapline::rollout {

namespace {

constexpr std::string_view insert_revision_sql = R"sql(
INSERT INTO tapline.user_revision
    (revision, ordinal, digest, chain_digest, body, irreversible, requires_central, earlier_heads)
VALUES ($1, $2, $3, $4, $5, $6, $7, $8::text[])
)sql";

/// nullopt if the lineage's files can't tell.
std::optional<bool> is_applied(
    const Publication& publication, const std::vector<std::string>& heads, const std::string& id
) {
    const auto& lineage =
        publication.tapline.find(id) != nullptr ? publication.tapline : publication.app;
    if (std::ranges::contains(heads, id)) {
        return true;
    }
    const auto is_known = [&](const std::string& other) { return lineage.find(other) != nullptr; };
    if (!is_known(id) || !std::all_of(heads.begin(), heads.end(), is_known)) {
        return std::nullopt;
    }
    return lineage.with_ancestors(heads).contains(id);
}

std::vector<std::string> heads_beside(
    pg::Session& session, const Publication& publication, const std::string& id
) {
    return pg::first_column(session.run(
        publication.tapline.find(id) != nullptr ? "SELECT version_num FROM tapline.alembic_version"
                                                : "SELECT unnest(tapline.app_heads())"
    ));
}

void require_central_revision(
    pg::Session& session,
    const Plan& plan,
    const Publication& publication,
    const revision::Revision& file
) {
    const std::string& required = file.requires_central;
    if (required.empty() || has_central_revision(session, plan, publication, required)) {
        return;
    }
    const auto heads = heads_beside(session, publication, required);
    throw Error(
        ErrorKind::refused,
        "central_not_ready",
        fmt::format(
            "{} requires the PostgreSQL revision {}, but the database is at {}",
            file.id,
            required,
            heads.empty() ? "no revision" : joined(heads)
        ),
        is_applied(publication, heads, required).has_value()
            ? "apply it first: `tapline-central upgrade --dir DIR`, or in production `change apply`"
            : fmt::format(
                  "apply it first; if the bar's own Alembic is already past it, add "
                  "--assume-applied {}",
                  required
              )
    );
}

/// The array for user_revision.earlier_heads. `serve` has no files, and needs it to see a
/// downgrade.
std::optional<std::string> heads_without(const revision::Lineage& app, const std::string& id) {
    if (app.find(id) == nullptr) {
        return std::nullopt;
    }
    const revision::IdSet including = app.with_descendants({id});
    pg::ArrayBuilder heads;
    for (const revision::Revision& candidate : app.revisions()) {
        if (!including.contains(candidate.id)) {
            heads.text(candidate.id);
        }
    }
    return heads.literal();
}

void withdraw_above(
    pg::Session& session, const Plan& plan, std::size_t kept, const std::string& who
) {
    require_replaceable(session, plan, kept);
    session.query(
        "DELETE FROM tapline.user_revision WHERE ordinal > $1", static_cast<std::int64_t>(kept)
    );
    for (std::size_t i = kept; i < plan.chain.size(); ++i) {
        log_event(session, "withdrawn", plan.chain[i].id, who, "digest " + plan.chain[i].digest);
    }
}

}  // namespace

bool has_central_revision(
    pg::Session& session, const Plan& plan, const Publication& publication, const std::string& id
) {
    const bool checked_before =
        std::ranges::any_of(plan.chain, [&](const PublishedRevision& published) {
            return published.requires_central == id && published.central_ready;
        });
    return is_applied(publication, heads_beside(session, publication, id), id)
        .value_or(checked_before || std::ranges::contains(publication.assume_applied, id));
}

std::size_t count_unchanged(const Plan& plan, const Publication& publication) {
    const auto& files = publication.revisions.lineage.revisions();
    std::size_t count = 0;
    while (count < std::min(plan.chain.size(), publication.count) &&
           plan.chain[count].digest == revision::digest(files[count])) {
        ++count;
    }
    return count;
}

void require_replaceable(pg::Session& session, const Plan& plan, std::size_t kept) {
    require_minimum(plan, kept);
    if (const auto devices = devices_above(session, plan, kept); !devices.empty()) {
        throw Error(
            ErrorKind::refused,
            "revision_in_use",
            fmt::format(
                "the files differ from the published revision {}, which is applied or under way on "
                "{}",
                plan.chain[kept].id,
                first_few(devices, 5)
            ),
            fmt::format(
                "restore its file and put the change into a new revision (after a merge of "
                "branches, name it first in `merge --lineage journal`); or take it off the devices "
                "with `tapline-central rollout rollback {} --wait`, and repeat this command",
                display_name(plan.id_at(kept))
            )
        );
    }
}

std::size_t publish(
    pg::Session& session, const Plan& plan, const Publication& publication, const std::string& who
) {
    std::size_t kept = plan.chain.size();
    std::string chain_digest;
    for (std::size_t i = 0; i < publication.count; ++i) {
        const revision::Revision& file = publication.revisions.lineage.revisions().at(i);
        require_central_revision(session, plan, publication, file);
        const std::string digest = revision::digest(file);
        chain_digest = revision::chain_digest(chain_digest, digest);
        const std::string body = revision::attach_tap_statements(
            publication.revisions.files.at(i).bytes, publication.tap_statements
        );
        // Agents refuse a file that the statements have made too large.
        std::ignore = revision::parse_user_revision({file.file, body});
        if (i < kept) {
            if (plan.chain[i].digest == digest) {
                session.query(
                    "UPDATE tapline.user_revision SET body = $2 WHERE revision = $1", file.id, body
                );
                continue;
            }
            kept = i;
            withdraw_above(session, plan, kept, who);
        }
        session.query(
            insert_revision_sql,
            file.id,
            static_cast<std::int64_t>(i + 1),
            digest,
            chain_digest,
            body,
            file.irreversible.has_value(),
            file.requires_central,
            heads_without(publication.app, file.requires_central)
        );
        log_event(session, "published", file.id, who, "digest " + digest);
    }
    return kept;
}

void require_minimum(const Plan& plan, std::size_t ordinal) {
    if (ordinal < plan.minimum()) {
        throw Error(
            ErrorKind::refused,
            "below_minimum",
            fmt::format(
                "{} can't be undone or replaced, because an applied contract requires {}",
                plan.chain[ordinal].id,
                plan.id_at(plan.minimum())
            ),
            "write a new journal revision instead, or downgrade that contract in PostgreSQL first"
        );
    }
}

std::vector<std::string> devices_above(
    pg::Session& session, const Plan& plan, std::size_t ordinal
) {
    std::vector<std::string> devices;
    for (const JournalState& journal : read_journals(session)) {
        if (may_be_above(plan, journal, ordinal)) {
            devices.push_back(journal.device);
        }
    }
    devices.erase(std::unique(devices.begin(), devices.end()), devices.end());
    return devices;
}

}  // namespace tapline::rollout
