// revision and merge: they write a new revision file and change no database.
#include <memory>
#include <random>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/schema/autogenerate/autogenerate.hpp"
#include "central/schema/revision/revision_file.hpp"
#include "common/command_line.hpp"
#include "common/error.hpp"
#include "common/revision/compose.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"

namespace tapline::cli {

namespace {

namespace fs = std::filesystem;
using revision::Lineage;
using revision::NewRevision;

constexpr const char* default_new_directory = "migrations/postgres";

struct NewOptions : RevisionOptions {
    std::string message;
    std::vector<std::string> labels;
    std::vector<std::string> depends_on;
    std::string id;
    std::string phase = "expand";
    std::string irreversible;
    std::string sql_file;
    std::string downgrade_file;
    std::string from;
    bool splice = false;
    bool autogenerate = false;
};

using SharedNewOptions = std::shared_ptr<NewOptions>;

/// The lineage that gets the file, the ids that it may depend on elsewhere, and where it is.
struct Place {
    Lineage lineage;
    revision::IdSet elsewhere;
    fs::path root;
    fs::path directory;
    revision::LineageName name = revision::LineageName::app;
    revision::LineageSet below;  ///< lineages that this one stands on
};

Place find_place(const NewOptions& options) {
    Place place;
    place.name = options.only().value_or(revision::LineageName::app);
    const std::string root = options.directory.empty() ? default_new_directory : options.directory;
    place.root = root;
    place.directory = revision::lineage_directory(root, place.name);
    revision::LineageOptions load;
    load.directory = root;
    load.only = place.name;
    if (place.name == revision::LineageName::tapline) {
        revision::LineageOptions app = load;
        app.only = revision::LineageName::app;
        if (!fs::is_directory(root + "/app")) {
            app.directory.reset();
        }
        place.below = revision::load_lineages(app);
        for (const auto& each : place.below.front().lineage.revisions()) {
            place.elsewhere.insert(each.id);
        }
    }
    place.lineage = std::move(revision::load_lineages(load).front().lineage);
    return place;
}

/// 12 hex digits that no revision has.
std::string fresh_id(const Lineage& lineage) {
    std::random_device device;
    std::string id;
    while (id.empty() || lineage.find(id) != nullptr) {
        const std::uint64_t high = device();
        id = fmt::format("{:012x}", (high << 32 | device()) & 0xffff'ffff'ffffULL);
    }
    return id;
}

revision::Phase parse_phase(const std::string& text) {
    for (const auto phase :
         {revision::Phase::expand, revision::Phase::migrate, revision::Phase::contract}) {
        if (text == revision::to_string(phase)) {
            return phase;
        }
    }
    throw Error(
        ErrorKind::usage,
        "unknown_phase",
        fmt::format("there is no phase '{}'", text),
        "write --phase expand, migrate or contract"
    );
}

void check_labels(const std::vector<std::string>& labels) {
    for (const std::string& label : labels) {
        if (!revision::is_branch_label(label)) {
            throw Error(
                ErrorKind::usage,
                "bad_label",
                fmt::format("'{}' can't be a branch label", label),
                "a label is 1 to 64 characters from 0-9 A-Z a-z _ . -, and not head, heads or base"
            );
        }
    }
}

NewRevision draft(const NewOptions& options, const Place& place) {
    check_labels(options.labels);
    NewRevision fresh;
    fresh.id = options.id.empty() ? fresh_id(place.lineage) : options.id;
    fresh.revises = revision::parents_for(place.lineage, options.targets, options.splice);
    fresh.message = options.message;
    fresh.branch_labels = options.labels;
    fresh.depends_on =
        revision::dependencies_for(place.lineage, options.depends_on, place.elsewhere);
    fresh.create_date = format_utc(SystemClock().now_utc()).substr(0, 10);
    fresh.phase = parse_phase(options.phase);
    if (!options.irreversible.empty()) {
        fresh.irreversible = options.irreversible;
    }
    if (!options.sql_file.empty()) {
        fresh.sql = revision::read_input(options.sql_file, revision::max_file_bytes);
    }
    if (!options.downgrade_file.empty()) {
        fresh.downgrade_sql =
            revision::read_input(options.downgrade_file, revision::max_file_bytes);
    }
    return fresh;
}

nlohmann::ordered_json described(
    const Place& place, const NewRevision& fresh, const std::string& path
) {
    return {
        {"id", fresh.id},
        {"revises", fresh.revises},
        {"labels", fresh.branch_labels},
        {"depends_on", fresh.depends_on},
        {"phase", revision::to_string(fresh.phase)},
        {"message", fresh.message},
        {"lineage", revision::to_string(place.name)},
        {"file", path}};
}

/// Refuses what the directory couldn't be loaded with, before anything is written.
void write(const Context& context, const Place& place, const NewRevision& fresh) {
    const revision::SourceFile file = revision::compose(fresh);
    std::vector<revision::Revision> all = place.lineage.revisions();
    all.push_back(revision::parse(file, fresh.dialect));
    (void)Lineage(std::move(all), place.elsewhere);
    revision::write_new_file(place.directory, file.name, file.bytes);
    const std::string path = (place.directory / file.name).string();
    print(context, described(place, fresh, path), path + "\n");
}

/// All files or none.
void write_all(const Place& place, const std::vector<draft::DraftFile>& files) {
    std::vector<revision::Revision> all = place.lineage.revisions();
    for (const draft::DraftFile& each : files) {
        all.push_back(each.read);
    }
    (void)Lineage(std::move(all), place.elsewhere);
    std::vector<fs::path> written;
    try {
        for (const draft::DraftFile& each : files) {
            revision::write_new_file(place.directory, each.file.name, each.file.bytes);
            written.push_back(place.directory / each.file.name);
        }
    } catch (const Error&) {
        std::error_code ignored;
        for (const fs::path& path : written) {
            fs::remove(path, ignored);
        }
        throw;
    }
}

void report_revision(const Context& context, const Place& place, const Autogenerated& result) {
    nlohmann::ordered_json list = nlohmann::ordered_json::array();
    std::string text = fmt::format("compared with {}\n", result.wanted);
    for (const draft::DraftFile& each : result.draft.files) {
        const std::string path = (place.directory / each.file.name).string();
        nlohmann::ordered_json one = described(place, each.revision, path);
        one["written"] = nlohmann::ordered_json::array();
        one["proposed"] = nlohmann::ordered_json::array();
        text += path + "\n";
        for (const std::size_t index : each.page.items) {
            const draft::Item& item = result.draft.items[index];
            if (item.proposed()) {
                one["proposed"].push_back({{"object", item.object}, {"decide", item.decide}});
                text += fmt::format("  to decide  {}: {}\n", item.object, item.decide);
            } else {
                one["written"].push_back({{"object", item.object}});
                text += fmt::format("  written    {}\n", item.object);
            }
        }
        list.push_back(std::move(one));
    }
    if (list.empty()) {
        text += "no difference: no file is written\n";
    } else if (!result.tried) {
        text += "the draft wasn't tested, because this role may not create a scratch database\n";
    }
    print(
        context, {{"compared", result.wanted}, {"tried", result.tried}, {"revisions", list}}, text
    );
}

void draft_and_write(const Context& context, const NewOptions& options, const Place& place) {
    if (!options.sql_file.empty() || !options.downgrade_file.empty() ||
        !options.irreversible.empty()) {
        throw Error(
            ErrorKind::usage,
            "autogenerate",
            "--autogenerate and --from write the SQL, so you can't supply your own",
            "leave --sql, --downgrade-sql and --irreversible out, and edit the file afterwards"
        );
    }
    AutogenerateInput input;
    input.first = draft(options, place);
    input.set = place.below;
    input.part = input.set.size();
    input.set.push_back({place.name, place.lineage});
    input.root = place.root;
    input.from = options.from;
    input.fresh_id = [&, count = 1]() mutable {
        const std::string next = fmt::format("{}_{}", options.id, ++count);
        const bool fits = !options.id.empty() && revision::is_revision_id(next);
        return fits && place.lineage.find(next) == nullptr ? next : fresh_id(place.lineage);
    };
    const Autogenerated result = autogenerate(context, input);
    write_all(place, result.draft.files);
    report_revision(context, place, result);
}

void merge(const Context& context, NewOptions& options) {
    const Place place = find_place(options);
    if (options.show_steps) {
        const std::vector<std::string> revises =
            revision::parents_for(place.lineage, options.targets, false);
        print(context, {{"revises", revises}}, fmt::format("merges {}\n", joined(revises)));
        return;
    }
    NewRevision fresh = draft(options, place);
    if (fresh.revises.empty()) {
        throw Error(
            ErrorKind::usage,
            "not_a_head",
            fmt::format("{} names no revision to merge", joined(options.targets, " ")),
            "name the heads, or write 'heads'"
        );
    }
    if (fresh.message.empty()) {
        fresh.message = fmt::format("merge {}", joined(fresh.revises, " and "));
    }
    write(context, place, fresh);
}

Verb* add_new_verb(
    Verb& app, Context& context, const char* name, const char* help, const SharedNewOptions& options
) {
    Verb* verb = add_revision_verb(app, context, name, help, *options);
    verb->add_option("-m,--message", options->message, "a short description of the revision");
    verb->add_option("--branch-label", options->labels, "a name for the branch; may be repeated")
        ->type_name("LABEL")
        ->one_value_per_use();
    verb->add_option("--rev-id", options->id, "the revision id; default: 12 random hex digits")
        ->type_name("ID");
    return verb;
}

void add_revision_verb_itself(Verb& app, Context& context) {
    const auto options = std::make_shared<NewOptions>();
    Verb* verb = add_new_verb(app, context, "revision", "write a new revision file", options);
    verb->require_option("--message");
    options->targets = {"head"};
    verb->add_option("--head", options->targets, "the parent revision: an id, label@head, base")
        ->type_name("HEAD")
        ->one_value_per_use();
    verb->add_option(
            "--depends-on",
            options->depends_on,
            "a revision that must be applied first; may be repeated"
    )
        ->type_name("ID")
        ->one_value_per_use();
    verb->add_flag("--splice", options->splice, "allow a --head that already has children");
    verb->add_option("--phase", options->phase, "expand, migrate or contract")->type_name("PHASE");
    verb->add_option(
            "--sql", options->sql_file, "SQL of the upgrade, or of both sections; - is stdin"
    )
        ->type_name("FILE");
    verb->add_option("--downgrade-sql", options->downgrade_file, "SQL of the downgrade")
        ->type_name("FILE");
    verb->add_option(
            "--irreversible", options->irreversible, "the reason why the revision has no downgrade"
    )
        ->type_name("WHY");
    verb->add_flag(
        "--autogenerate",
        options->autogenerate,
        "draft it from the difference between the database and the head"
    );
    verb->add_option("--from", options->from, "draft from this SQL file; - is stdin")
        ->type_name("FILE");
    add_database_options(*verb, context);
    verb->footer(
        "Examples:\n  tapline-central revision -m \"add a tip column\"\n"
        "  tapline-central revision -m \"what I tried\" --autogenerate\n"
        "  tapline-central revision -m \"the new schema\" --from schema.sql\n"
        "  tapline-central revision -m \"visits begin\" --head base --branch-label visits\n"
        "  tapline-central revision -m \"tips\" --sql tips.sql --dir DIR"
    );
    verb->callback([&context, options] {
        const Place place = find_place(*options);
        if (options->autogenerate || !options->from.empty()) {
            draft_and_write(context, *options, place);
        } else {
            write(context, place, draft(*options, place));
        }
    });
}

void add_merge_verb(Verb& app, Context& context) {
    const auto options = std::make_shared<NewOptions>();
    Verb* verb = add_new_verb(
        app, context, "merge", "write a revision that joins heads and changes nothing", options
    );
    verb->add_option(
            "revisions",
            options->targets,
            "the revisions to merge; the word 'heads' means all heads"
    )
        ->required();
    verb->add_flag(
        "--show-steps", options->show_steps, "print the revisions to merge without writing a file"
    );
    verb->footer("Example:\n  tapline-central merge heads -m \"visits and tips\"");
    verb->callback([&context, options] { merge(context, *options); });
}

}  // namespace

void add_new_verbs(Verb& app, Context& context) {
    add_revision_verb_itself(app, context);
    add_merge_verb(app, context);
}

}  // namespace tapline::cli
