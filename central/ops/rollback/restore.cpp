#include "central/ops/rollback/restore.hpp"

#include <algorithm>
#include <chrono>
#include <filesystem>
#include <memory>
#include <optional>

#include <fmt/format.h>

#include "central/db/access/environment.hpp"
#include "central/db/pg/drop_database.hpp"
#include "central/db/pg/exclusions.hpp"
#include "central/db/pg/quote.hpp"
#include "central/db/pg/row_copy.hpp"
#include "central/db/pg/settings.hpp"
#include "central/db/pg/sqlstate.hpp"
#include "central/db/pg/url.hpp"
#include "central/ingest/hold/hold.hpp"
#include "central/ingest/settle/recovery/gaps.hpp"
#include "central/ops/backup/dump_script.hpp"
#include "central/ops/backup/properties.hpp"
#include "central/ops/backup/restore.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/ops/rollback/carry_access.hpp"
#include "central/ops/rollback/carry_own_tables.hpp"
#include "central/ops/rollback/carry_records.hpp"
#include "central/ops/rollback/carry_sequences.hpp"
#include "central/ops/rollback/carry_settings.hpp"
#include "central/ops/rollback/former_names.hpp"
#include "central/ops/rollback/lost_decisions.hpp"
#include "central/ops/rollback/restore_backup.hpp"
#include "central/ops/rollback/restore_rights.hpp"
#include "central/ops/rollback/swap.hpp"
#include "central/schema/catalog/scratch_server.hpp"
#include "common/error.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::change {

namespace {

constexpr int most_tries = 5;
constexpr std::string_view named_database_sql =
    "SELECT oid::bigint FROM pg_database WHERE datname = $1";

/// At most 63 bytes, which is what PostgreSQL keeps of a name; never through a character.
std::string name_with(const std::string& database, const std::string& end) {
    constexpr std::size_t longest = 63;
    return utf8_prefix(database, longest - end.size()) + end;
}

/// What is taken over into the copy is there as a whole or not at all.
struct CopyAtWork {
    explicit CopyAtWork(const pg::ConnectOptions& connect)
        : session(connect),
          transaction(
              session,
              fmt::format(
                  "{} SET CONSTRAINTS ALL IMMEDIATE; SET LOCAL tapline.settling = 'on'; "
                  "SET LOCAL tapline.carrying = 'on'; {}",
                  pg::without_time_outs,
                  exact_text_sql
              )
          ),
          triggers(pg::silence_triggers(session)) {}

    void commit() {
        if (!triggers.empty()) {
            session.run(triggers);
        }
        transaction.commit();
    }

    pg::Session session;
    pg::Transaction transaction;
    std::string triggers;  ///< what switches them on again
};

class RestoreSequence {
  public:
    RestoreSequence(
        const ChangeContext& context, const RestoreOptions& options, Record& record, Losses& losses
    )
        : context_(context),
          options_(options),
          record_(record),
          losses_(losses),
          change_(fold(record)),
          store_(context.backups),
          connect_(pg::at_one_host(context.connect)),
          live_(change_.planned().database),
          copy_(copy_name(change_)) {}

    Restored run() {
        restore_beside();
        raise_copy();
        inspect_change();
        carry_anew();
        const pg::ConnectOptions elsewhere = third_database();
        const std::string& freeze = change_.planned().settings.freeze_role;
        const bool was_held = has_hold_of_killed_run(connect_, change_);
        if (!was_held) {
            end_hold(connect_, change_.id);  // of a rollback that was killed
        }
        {
            pg::Session session(elsewhere);
            take_properties(session, was_held);
        }
        std::optional<ChangeHold> hold;
        if (was_held) {
            hold.emplace(context_.connect, record_, freeze, options_.hold).stay_on_failure();
        }
        end_hold(at_copy(), std::nullopt);
        auto copy = std::make_unique<CopyAtWork>(at_copy());
        // Renaming locks the bar's programs out, so it has to wait for the hold.
        if (former_names_.tables().empty()) {
            carry_ahead(copy->session);
        }
        if (!hold) {
            hold.emplace(context_.connect, record_, freeze, options_.hold);
        }
        for (int tries = 1;; ++tries) {
            try {
                return swap_once(elsewhere, std::move(copy));
            } catch (const Error& error) {
                if (error.code() != "database_in_use" || tries == most_tries) {
                    throw;
                }
                copy = std::make_unique<CopyAtWork>(at_copy());
            }
        }
    }

    void preview() {
        restore_beside();
        raise_copy();
        inspect_change();
        carry_anew();
        end_hold(at_copy(), std::nullopt);
        CopyAtWork uncommitted(at_copy());
        pg::Session failed(connect_);
        const Columns tables = read_columns(failed);
        const pg::Transaction snapshot(
            failed,
            fmt::format(
                "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {} {}",
                pg::without_time_outs,
                exact_text_sql
            )
        );
        if (!former_names_.tables().empty()) {
            lock_writers_out(failed, tables, former_names_.tables());
            former_names_.apply(failed, uncommitted.session);
        }
        carry(failed, uncommitted.session);
        losses_.check_restored(failed, uncommitted.session, carrier_->reasons());
    }

  private:
    /// A database can be renamed only from another one.
    [[nodiscard]] pg::ConnectOptions third_database() {
        pg::Session session(connect_);
        const auto existing = catalog::maintenance_database(session, connect_);
        return existing ? *existing : third_.emplace(connect_, catalog::scratch_restored).connect();
    }

    [[nodiscard]] pg::ConnectOptions at_copy() const {
        pg::ConnectOptions options = connect_;
        options.url = pg::with_database(connect_.url, copy_);
        return options;
    }

    /// What only a superuser may set stops no rollback: it is told, for the name that the copy
    /// gets.
    void take_properties(pg::Session& session, bool is_held) {
        pg::Session live(connect_);
        // A freeze is a setting of the database, too, and the copy must not inherit it.
        pg::Transaction as_if_thawed(session);
        if (const auto thaw = is_held ? hold::thaw_statement(live) : ""; !thaw.empty()) {
            session.run(thaw);
        }
        const auto of_copy = backup::read_properties(session, live_, copy_);
        const auto of_live = backup::read_properties(session, live_, live_);
        as_if_thawed.rollback();
        for (std::size_t i = 0; i < of_copy.size(); ++i) {
            try {
                session.run(of_copy[i].sql);
            } catch (const Error& error) {
                if (error.sqlstate() != pg::sqlstate::insufficient_privilege ||
                    !of_copy[i].is_setting) {
                    throw;
                }
                settings_left_.push_back(of_live.at(i).sql);
            }
        }
        pg::Session copy(at_copy());
        for (const std::string_view name : backup::monitoring_extensions) {
            constexpr std::string_view installed_sql =
                "SELECT FROM pg_extension WHERE extname = $1";
            if (!live.query(installed_sql, name).empty() &&
                copy.query(installed_sql, name).empty()) {
                settings_left_.push_back(fmt::format("CREATE EXTENSION {}", name));
            }
        }
        // The backup may be from before the database became production.
        const auto environment = access::environment_of(live).environment;
        if (environment > access::environment_of(copy).environment) {
            static_cast<void>(access::set_environment(copy, environment));
        }
        carry_access(live, copy);
    }

    void raise_copy() const {
        if (const std::string note = raise_restored_copy(at_copy()); !note.empty()) {
            report_lines(fmt::format("{}: {}\n", copy_, note));
        }
    }

    void inspect_change() {
        pg::Session failed(connect_);
        pg::Session copy(at_copy());
        effects_ = read_effects(copy, record_);
        former_names_ = FormerNames(failed, copy, effects_);
        live_rules_ = has_own_tables(copy) ? find_rules(failed) : nullptr;
    }

    void carry_anew() {
        carrier_.emplace(
            context_.settings.carry,
            change_.planned().writes,
            options_.charge_again ? settle::Pours::sent_again : settle::Pours::taken,
            effects_,
            live_rules_
        );
    }

    void carry(pg::Session& failed, pg::Session& copy) {
        refuse_archived_pours(failed, copy);
        if (!has_tapline(copy)) {
            return;
        }
        enter_conversion_zone(failed, copy);
        const auto resending = carrier_->carry(failed, copy);
        failed.run(pg::fixed_settings_sql);
        copy.run(pg::fixed_settings_sql);
        carry_records(failed, copy, resending);
        settle::expect_resends(failed, copy, options_.charge_again);
    }

    void carry_ahead(pg::Session& copy) {
        pg::Session failed(connect_);
        const pg::Transaction snapshot(
            failed,
            fmt::format(
                "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ, READ ONLY; {} {}",
                pg::without_time_outs,
                exact_text_sql
            )
        );
        carry(failed, copy);
    }

    Restored swap_once(const pg::ConnectOptions& elsewhere, std::unique_ptr<CopyAtWork> copy) {
        pg::Session failed(connect_);
        Columns tables = read_columns(failed);
        for (const std::string& table : decision_tables(failed)) {
            tables.try_emplace(table);
        }
        // One snapshot, taken when nobody writes any more: a journal may say hello meanwhile.
        const pg::Transaction writers_wait(
            failed,
            fmt::format(
                "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; {} {}",
                pg::without_time_outs,
                exact_text_sql
            )
        );
        lock_writers_out(failed, tables, former_names_.tables());
        former_names_.apply(failed, copy->session);
        if (!committed_ && !carrier_->is_still_true(failed, copy->session)) {
            // All of it anew, as if it had only been looked at now.
            copy.reset();
            copy = std::make_unique<CopyAtWork>(at_copy());
            carry_anew();
        }
        carry(failed, copy->session);
        losses_.check_restored(failed, copy->session, carrier_->reasons());
        require_access_carried(failed, copy->session);
        const std::string kept = kept_name(failed);
        record_.add(
            EventKind::swapping,
            {{"failed_is_kept_as", kept},
             {"restored_oid", failed.integer(named_database_sql, copy_)},
             {"carried", to_json(carrier_->carried())},
             {"settings_left", settings_left_}}
        );
        carry_sequences(failed, copy->session);
        copy->commit();
        committed_ = true;
        copy.reset();
        const auto begun = std::chrono::steady_clock::now();
        swap_databases(elsewhere, live_, copy_, kept, failed.backend_pid());
        const auto took = std::chrono::steady_clock::now() - begun;
        record_.add(EventKind::swapped, {{"ms", took / std::chrono::milliseconds(1)}});
        return {kept, carrier_->carried(), settings_left_};
    }

    /// "bar_failed_2026_12_18_c0007"; another record's change of the same day may have it.
    [[nodiscard]] std::string kept_name(pg::Session& session) const {
        std::string date = format_utc(system_clock().now_utc()).substr(0, 10);
        std::replace(date.begin(), date.end(), '-', '_');
        for (int number = 1;; ++number) {
            std::string name = name_with(
                live_,
                fmt::format(
                    "_failed_{}_{}{}",
                    date,
                    change_.id,
                    number == 1 ? "" : fmt::format("_{}", number)
                )
            );
            if (session.query(named_database_sql, name).empty()) {
                return name;
            }
        }
    }

    void check_excluded(pg::Session& live) const {
        std::vector<std::string> names = pg::read_exclusions(live).names;
        if (std::filesystem::exists(store_.dump(change_.backup))) {
            std::ranges::copy(store_.read(change_.backup).excluded, std::back_inserter(names));
        }
        losses_.check_excluded({names.begin(), names.end()});
    }

    /// An earlier try that was refused has left it, whole: it appears under its name only then.
    void restore_beside() {
        if (change_.backup.empty()) {
            throw Error(
                ErrorKind::refused,
                "no_backup",
                fmt::format("{} has no backup from before its first step", change_.id),
                "`tapline-central backup list` lists other backups; `backup restore` restores one "
                "into a new database"
            );
        }
        require_restore_rights(connect_, change_);
        pg::Session session(connect_);
        check_excluded(session);
        if (!session.query(named_database_sql, copy_).empty()) {
            if (is_copy_of(change_.backup)) {
                report_lines(fmt::format("using {}, which is restored already\n", copy_));
                return;
            }
            drop_copy(session, copy_);
        }
        if (!std::filesystem::exists(store_.dump(change_.backup))) {
            throw Error(
                ErrorKind::usage,
                "unknown_backup",
                fmt::format(
                    "{} needs the backup {}, which isn't in {}",
                    change_.id,
                    change_.backup,
                    store_.directory().string()
                ),
                fmt::format(
                    "copy the files {0}.* there from the machine that ran the change, or run "
                    "`tapline-central backup unseal {0}.sealed --recovery-key FILE` on the "
                    "off-site copy; --backups names another directory",
                    change_.backup
                )
            );
        }
        const backup::Manifest manifest = store_.read(change_.backup);
        backup::restore_database(store_, manifest, context_.work, {copy_, context_.restore_jobs});
        record_.add(EventKind::restored, {{"backup", manifest.id}, {"into", copy_}});
    }

    /// Runs that began anew since have backups of their own. One that got what came since the
    /// backup can't tell any more which rows those are.
    [[nodiscard]] bool is_copy_of(const std::string& backup) const {
        std::string restored;
        bool carried = false;
        for (const Event& event : record_.events()) {
            if (event.kind() == EventKind::restored) {
                restored = event.data.at("backup").get<std::string>();
                carried = false;
            } else if (event.kind() == EventKind::swapping) {
                carried = event.data.contains("carried") && !event.data.at("carried").is_null();
            }
        }
        return restored == backup && !carried;
    }

    const ChangeContext& context_;
    const RestoreOptions& options_;
    Record& record_;
    Losses& losses_;
    Change change_;
    backup::Store store_;
    pg::ConnectOptions connect_;
    std::string live_;
    std::string copy_;
    std::optional<catalog::ScratchDatabase> third_;
    ChangeEffects effects_;
    FormerNames former_names_;
    const bar::Rules* live_rules_ = nullptr;
    std::optional<Carrier> carrier_;
    std::vector<std::string> settings_left_;
    bool committed_ = false;  ///< what came along stays in the copy
};

}  // namespace

std::filesystem::path backups_of(const Record& record) {
    std::filesystem::path directory;
    for (const Event& event : record.events()) {
        if (event.kind() == EventKind::backup) {
            directory = event.data.at("directory").get<std::string>();
        }
    }
    return std::filesystem::exists(directory) ? directory : std::filesystem::path();
}

std::string copy_name(const Change& change) {
    return name_with(change.planned().database, "_" + change.id + "_restored");
}

void drop_copy(pg::Session& session, const std::string& copy) {
    pg::drop_database(session, pg::quote_name(session, copy));
}

void preview_restore(
    const ChangeContext& context, const RestoreOptions& options, Record& record, Losses& losses
) {
    RestoreSequence(context, options, record, losses).preview();
}

Restored restore_in_place(
    const ChangeContext& context, const RestoreOptions& options, Record& record, Losses& losses
) {
    return RestoreSequence(context, options, record, losses).run();
}

}  // namespace tapline::change
