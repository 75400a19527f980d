// The `rekey` verbs, which convert integer keys while the bar is open (docs/reference/rekey.md).
#include <algorithm>
#include <memory>
#include <thread>

#include <fmt/format.h>

#include "central/cli/schema/rekey_in_place.hpp"
#include "central/cli/schema/rekey_output.hpp"
#include "central/cli/support/context.hpp"
#include "central/cli/support/interrupt.hpp"
#include "central/cli/support/project.hpp"
#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/db/access/environment.hpp"
#include "central/db/access/maintainers.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/schema/rekey/contract.hpp"
#include "central/schema/rekey/generate.hpp"
#include "central/schema/rekey/hazards.hpp"
#include "central/schema/rekey/rollback.hpp"
#include "central/schema/rekey/verify.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/log.hpp"
#include "common/quantity.hpp"
#include "common/strings.hpp"
#include "common/system/shell.hpp"

namespace tapline::cli {

namespace {

struct RekeyOptions {
    rekey::Names tables;
    std::string to;
    bool in_place = false;
    bool allow_locks = false;
    bool early_promotion = false;
    bool all = false;
    std::string directory;
    rekey::Paging paging;
    bool contract = false;
    std::string quiet = "24h";
    rekey::Names ignored;
    std::string listen;
    bool complete = false;
    bool back = false;
    bool rows = false;
    std::string confirm;
};

/// One run of one command.
class Rekey {
  public:
    Rekey(Context& context, const RekeyOptions& options)
        : context_(context), options_(options), session_(context.connect_options()) {
        out_.verbose = options.all;
    }

    void plan() {
        if (options_.in_place) {
            const bool is_whole = add_in_place_plan(out_, session_, in_place_options());
            context_.exit_code = options_.tables.empty() || is_whole ? 0 : 1;
            return;
        }
        const rekey::Schema schema = rekey::read_schema(session_);
        const rekey::Plan made = rekey::plan_conversion(session_, schema, request());
        out_.add_plan(session_, schema, made);
        rekey::Names keys;
        for (const rekey::Member& member : made.conversion.members) {
            if (member.has_key) {
                keys.push_back(member.name);
            }
        }
        if (!keys.empty()) {
            out_.add_command(
                "next",
                "next",
                fmt::format(
                    "rekey write {} --type {}{}{}",
                    in_shell_quotes(joined(keys, ",")),
                    type(),
                    options_.early_promotion ? " --early-promotion" : "",
                    dir_option()
                )
            );
        }
        if (type() == "bigint") {
            recommend_in_place(out_, session_, options_.tables);
        }
        context_.exit_code = options_.tables.empty() || made.refused.empty() ? 0 : 1;
    }

    void write() {
        if (options_.in_place) {
            const std::string id =
                write_in_place(out_, session_, context_.connect_options(), in_place_options());
            out_.add_command(
                "next",
                "review and commit, then",
                options_.allow_locks ? upgrade_to(id) : change_to(id)
            );
            return;
        }
        const revision::Lineage lineage = files().front().lineage;
        const auto phases = options_.contract
                                ? std::vector{contract()}
                                : rekey::first_phases(session_, request(), options_.paging);
        rekey::require_at_head(session_, lineage);
        const auto blockers =
            options_.contract ? std::vector<rekey::Remark>{} : check_before_expand();
        const auto directory =
            revision::lineage_directory(options_.directory, revision::LineageName::app);
        const auto made = rekey::write_phases(phases, lineage, directory);
        const bool lists_files = made.size() <= 3;
        for (std::size_t i = 0; i < made.size(); ++i) {
            const std::string path = (directory / made[i].name).string();
            out_.json["revisions"].push_back({{"id", phases[i].id}, {"file", path}});
            out_.text += lists_files ? path + "\n" : "";
        }
        if (!lists_files) {
            out_.text += fmt::format(
                "wrote {} revisions to {}: {} … {}\n",
                made.size(),
                directory.string(),
                phases.front().id,
                phases.back().id
            );
        }
        if (options_.contract) {
            out_.add_hazards(
                session_,
                rekey::position_of(session_).conversion,
                rekey::Method::phased,
                options_.ignored
            );
        } else {
            out_.add_blockers(blockers);
        }
        const std::string name = rekey::read_step_name(phases.front().id)->conversion;
        const char* first_stop = options_.early_promotion ? "_dual" : "_promote";
        out_.add_command(
            "next",
            "review and commit, then",
            upgrade_to(name + (options_.contract ? "_contract" : first_stop))
        );
    }

    void status() {
        if (!options_.listen.empty()) {
            listen(
                read_duration(options_.listen, std::chrono::seconds(1), std::chrono::hours(24 * 7))
            );
        }
        const auto position = rekey::find_position(session_);
        if (!position) {
            out_.json["conversion"] = nullptr;
            out_.text = "no key conversion has begun in this database\n";
            return;
        }
        out_.add_tables(session_, *position);
        out_.add_old_uses(session_, *position);
        if (position->running || position->has_done(rekey::Stage::contract)) {
            return;
        }
        if (const std::string open = open_change(); !open.empty() && !position->half) {
            out_.add_command("next", "a change is open; next", "change status " + open);
            return;
        }
        const bool blocked =
            !position->half && is_promoted(*position) && !out_.json["contract_blockers"].empty();
        out_.add_command(
            "next",
            blocked ? "next, once nothing blocks the contract" : "next",
            next_step(*position)
        );
    }

    void verify() {
        const rekey::Position position = rekey::position_of(session_);
        out_.json["revision"] = position.last_whole();
        add_findings(position);
    }

    void repair() {
        rekey::Position position = rekey::position_of(session_);
        if (position.half && (options_.complete || options_.back)) {
            end_half_done(position);
            position = rekey::position_of(session_);
        }
        if (options_.rows) {
            access::require_maintainer(session_, "repair rows");
            if (access::is_production(session_)) {
                const std::string database(session_.run("SELECT current_database()")[0].text(0));
                require_word(
                    database, options_.confirm, "new keys, maps and receipts will be repaired"
                );
            }
            rekey::repair_rows(session_, position);
        }
        out_.add_tables(session_, position);
        add_findings(position);
    }

    [[nodiscard]] const RekeyOutput& output() const { return out_; }

  private:
    [[nodiscard]] std::string type() const { return options_.to.empty() ? "uuid" : options_.to; }

    [[nodiscard]] rekey::ConversionRequest request() const {
        return {options_.tables, type(), options_.early_promotion};
    }

    [[nodiscard]] InPlaceOptions in_place_options() const {
        if (options_.to == "uuid") {
            throw Error(
                ErrorKind::usage,
                "usage",
                "only a conversion to bigint can run in place",
                "leave out --in-place to convert to uuid in phases"
            );
        }
        return {options_.tables, options_.directory, options_.ignored, options_.allow_locks};
    }

    [[nodiscard]] revision::LineageSet files() const {
        return revision::load_lineages({options_.directory, revision::LineageName::app, true});
    }

    [[nodiscard]] std::string dir_option() const {
        return revision::directory_option(options_.directory.empty() ? "DIR" : options_.directory);
    }

    [[nodiscard]] std::string change_to(const std::string& id) const {
        return "change apply --to " + id + dir_option();
    }

    std::string upgrade_to(const std::string& id) {
        if (!access::is_production(session_)) {
            return "upgrade " + id + dir_option();
        }
        // Scripts run the JSON's `next` and then take the change through its stages themselves.
        return context_.json ? fmt::format("change plan --title {0} --to {0}{1}", id, dir_option())
                             : change_to(id);
    }

    /// Returns the id of this database's open change, which blocks any new plan. The result is
    /// also empty if this user can't read the records, because the status must work without them.
    std::string open_change() {
        if (!access::is_production(session_)) {
            return {};
        }
        try {
            const change::DatabaseIdentity here = change::identify(session_);
            change::Plan of_this_database;
            of_this_database.cluster = here.cluster;
            of_this_database.database = here.name;
            const std::string& directory = context_.settings().change.directory;
            for (const auto& found : change::changes_of_database(directory, of_this_database)) {
                if (!change::is_over(found.state)) {
                    return found.id;
                }
            }
        } catch (const Error&) {
            return {};
        }
        return {};
    }

    static bool is_promoted(const rekey::Position& position) {
        return position.last_whole() == position.conversion.name + "_promote";
    }

    std::string next_step(const rekey::Position& position) {
        const std::string& name = position.conversion.name;
        if (position.half) {
            return "rekey repair";
        }
        if (is_promoted(position)) {
            return "rekey write --contract" + dir_option();
        }
        const bool stops_at_dual =
            position.conversion.early_promotion && !position.has_done(rekey::Stage::dual);
        return upgrade_to(name + (stops_at_dual ? "_dual" : "_promote"));
    }

    /// Refuses what the expand would already break. Returns the blockers that can wait.
    std::vector<rekey::Remark> check_before_expand() {
        const rekey::Plan plan =
            rekey::plan_conversion(session_, rekey::read_schema(session_), request());
        const rekey::Hazards hazards =
            rekey::find_hazards(session_, plan.conversion, rekey::Method::phased, options_.ignored);
        rekey::Names broken;
        for (const rekey::Remark& blocker : hazards.blockers) {
            if (blocker.code == "whole_row") {
                broken.push_back(blocker.message);
            }
        }
        if (!broken.empty()) {
            throw Error(
                ErrorKind::refused,
                "whole_row",
                printable(joined(broken, "; "), 4'000),
                "nothing was written; correct these functions in an earlier revision, or pass "
                "--ignore NAME for one that works with more columns"
            );
        }
        return hazards.blockers;
    }

    revision::NewRevision contract() {
        const auto quiet =
            read_duration(options_.quiet, std::chrono::minutes(1), std::chrono::hours(24 * 365));
        return rekey::contract_of(
            session_, rekey::position_of(session_), {quiet, options_.ignored}
        );
    }

    void listen(std::chrono::seconds length) {
        const rekey::Position position = rekey::position_of(session_);
        const auto end = std::chrono::steady_clock::now() + length;
        do {
            rekey::note_old_sessions(session_, position);
            std::this_thread::sleep_for(std::chrono::milliseconds(100));
        } while (std::chrono::steady_clock::now() < end && !stop_requested());
    }

    void end_half_done(const rekey::Position& position) {
        access::refuse_in_production(
            session_,
            "rekey repair",
            "`tapline-central rekey repair` without flags names the commands"
        );
        const revision::LineageSet set = files();
        revision::RunOptions run = run_options(context_);
        run.stop = &stop_requested();
        if (options_.back || position.half->direction == revision::Direction::downgrade) {
            rekey::roll_back_phases(set, run, position.last_whole());
        }
        if (options_.complete) {
            revision::Runner(set, run).upgrade(position.half->id);
        }
    }

    void add_findings(const rekey::Position& position) {
        const rekey::Verified found = rekey::verify(session_, position);
        out_.add_remarks(
            "findings", "findings (docs/reference/rekey.md has the remedies)", found.findings
        );
        out_.json["functions_checked"] = found.functions_checked;
        // Later revisions may drop or rename what the contract has left, so only `check` can tell.
        const char* sound = position.has_done(rekey::Stage::contract)
                                ? "no row lacks its parent; `tapline-central check` compares keys "
                                  "and indexes with the revisions\n"
                                : "rows, keys and indexes are in order\n";
        out_.text += found.findings.empty() ? sound : "";
        out_.text += found.functions_checked ? ""
                                             : "functions weren't checked, because the extension "
                                               "plpgsql_check isn't installed\n";
        context_.exit_code = found.findings.empty() ? 0 : 1;
        if (std::ranges::any_of(found.findings, rekey::is_repairable)) {
            out_.add_command("mend", "to repair the rows", "rekey repair --rows");
        }
        if (!position.half || position.running) {
            return;
        }
        const bool live = access::is_production(session_);
        if (!live || position.half->direction == revision::Direction::upgrade) {
            out_.add_command(
                "complete",
                "to complete the phase",
                live ? "change run" : "rekey repair --complete" + dir_option()
            );
        }
        out_.add_command(
            "back",
            "to roll the phase back",
            live ? "change recover --phases current" : "rekey repair --back" + dir_option()
        );
    }

    Context& context_;
    const RekeyOptions& options_;
    pg::Session session_;
    RekeyOutput out_;
};

Option* add_rekey_type(Command& verb, RekeyOptions& options) {
    return verb.add_option("--type", options.to, "the new type; default: uuid")
        ->one_of({"uuid", "bigint"});
}

Option* add_rekey_in_place(Command& verb, RekeyOptions& options) {
    return verb.add_flag(
        "--in-place",
        options.in_place,
        "convert small tables to bigint in one revision, which locks them"
    );
}

Option* add_rekey_promotion(Command& verb, RekeyOptions& options) {
    return verb
        .add_flag(
            "--early-promotion",
            options.early_promotion,
            "uuid only: move the primary keys before the contract"
        )
        ->excludes("--in-place");
}

void add_rekey_write_options(Command& verb, RekeyOptions& options) {
    auto* tables = verb.add_option("tables", options.tables, "the tables whose keys to convert")
                       ->delimiter(',');
    add_rekey_type(verb, options);
    add_dir_option(verb, options.directory, Revisions::postgres)->required();
    auto* in_place = add_rekey_in_place(verb, options);
    verb.add_flag(
            "--allow-locks",
            options.allow_locks,
            "let `upgrade` run it, however long it locks the tables"
    )
        ->needs(in_place);
    verb.add_option("--batch", options.paging.rows, "keys to fill per transaction; default: 1000")
        ->in_range(1, revision::max_batch_rows)
        ->excludes(in_place);
    verb.add_option("--pause-ms", options.paging.pause_ms, "a fixed pause after each page of rows")
        ->duration(std::chrono::milliseconds(1))
        ->in_range(0, 60'000)
        ->excludes(in_place);
    auto* contract =
        verb.add_flag(
                "--contract", options.contract, "write the revision that drops the old columns"
        )
            ->excludes(tables)
            ->excludes(in_place);
    add_rekey_promotion(verb, options)->excludes(contract);
    verb.add_option("--quiet", options.quiet, "how long the old columns must have been unused")
        ->duration()
        ->needs(contract);
    verb.add_option(
            "--ignore",
            options.ignored,
            "go on although this program or function seems to need the old columns"
    )
        ->type_name("NAME");
}

void add_rekey_repair_options(Command& verb, RekeyOptions& options) {
    auto* directory = add_dir_option(verb, options.directory, Revisions::postgres);
    auto* complete = verb.add_flag("--complete", options.complete, "complete the interrupted phase")
                         ->needs(directory);
    verb.add_flag("--back", options.back, "roll back the interrupted phase")
        ->needs(directory)
        ->excludes(complete);
    verb.add_flag("--rows", options.rows, "repair missing keys, the maps and tapline's receipts");
    add_confirm_option(verb, options.confirm);
}

}  // namespace

void add_rekey_commands(Command& app, Context& context) {
    Command* family =
        app.add_subcommand("rekey", "convert integer keys to uuid or bigint while the bar is open");
    family->require_subcommand();
    const auto options = std::make_shared<RekeyOptions>();
    const auto add =
        [&](const char* name, const char* help, const char* example, void (Rekey::*work)()
        ) -> Command& {
        Command* verb = add_verb(*family, context, name, help);
        verb->footer({.examples = {fmt::format("tapline-central rekey {} {}", name, example)}});
        verb->callback([&context, options, work] {
            Rekey run(context, *options);
            (run.*work)();
            print(context, run.output().json, run.output().text);
        });
        return *verb;
    };
    Command& plan =
        add("plan",
            "show the tables, disk space and time of a conversion, and the keys it can't convert",
            "--table guests,kegs",
            &Rekey::plan);
    plan.add_option("--table", options->tables, "only the keys of these tables")->delimiter(',');
    add_rekey_type(plan, *options);
    add_rekey_in_place(plan, *options);
    add_rekey_promotion(plan, *options);
    plan.add_flag("--all", options->all, "list every table, column and note");
    add_rekey_write_options(
        add("write",
            "write the revision files of a conversion",
            "guests,kegs --dir migrations",
            &Rekey::write),
        *options
    );
    add("status",
        "show each table's phase and who uses the old keys",
        "--monitor 10m",
        &Rekey::status)
        .add_option(
            "--monitor", options->listen, "watch this long for reads of old columns, then report"
        )
        ->duration();
    add("verify", "check rows, maps, keys, indexes and functions", "--json", &Rekey::verify);
    add_rekey_repair_options(
        add("repair",
            "show an interrupted phase and how to complete or undo it",
            "--back --dir migrations",
            &Rekey::repair),
        *options
    );
}

}  // namespace tapline::cli
