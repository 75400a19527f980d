#include "central/schema/autogenerate/finish.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/builder.hpp"
#include "central/schema/lint/lint.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

std::string message_of(const std::string& message, Stage stage, bool only) {
    if (only || stage == Stage::main) {
        return message;
    }
    return fmt::format("{} ({})", message, to_string(stage));
}

/// Extends `ids` as needed, so that they stay the same from one attempt to the next.
std::vector<DraftFile> compose(
    const std::vector<Item>& items, const FinishOptions& options, std::vector<std::string>& ids
) {
    std::vector<DraftFile> files;
    std::vector<Page> pages = pages_of(items);
    while (ids.size() < pages.size()) {
        ids.push_back(options.fresh_id());
    }
    for (std::size_t i = 0; i < pages.size(); ++i) {
        DraftFile file;
        file.page = std::move(pages[i]);
        file.revision = options.first;
        file.revision.id = ids.at(i);
        file.revision.message =
            message_of(options.first.message, file.page.stage, pages.size() == 1);
        if (i > 0) {
            file.revision.revises = {ids.at(i - 1)};
            file.revision.branch_labels.clear();
            file.revision.depends_on.clear();
        }
        if (!file.page.irreversible.empty()) {
            file.revision.irreversible = file.page.irreversible;
        }
        file.revision.sql = file.page.sql;
        file.file = revision::compose(file.revision);
        file.read = revision::parse(file.file, file.revision.dialect);
        files.push_back(std::move(file));
    }
    return files;
}

/// The item whose text holds that line of a file; items.size(): none.
std::size_t item_at(const DraftFile& file, int line, std::size_t none) {
    const std::string& bytes = file.file.bytes;
    const auto ends = [](const std::string& text) {
        return static_cast<int>(std::count(text.begin(), text.end(), '\n'));
    };
    const int before = ends(bytes) - ends(file.page.sql);
    const auto next = file.page.lines.upper_bound(line - before);
    return next == file.page.lines.begin() ? none : std::prev(next)->second;
}

/// Turns the item that caused the error into a proposal. Returns false if no written item did.
bool propose_failed_item(
    std::vector<Item>& items,
    const std::vector<DraftFile>& files,
    const revision::StatementError& error,
    const std::string& prefix
) {
    for (const DraftFile& file : files) {
        const std::size_t item = item_at(file, error.line(), items.size());
        if (file.file.name == error.file() && item < items.size() && !items[item].proposed()) {
            items[item].decide = prefix + error.cause();
            return true;
        }
    }
    return false;
}

/// Turns what blocks into proposals; false: nothing blocks.
bool propose_hazards(
    const Sides& sides, std::vector<Item>& items, const std::vector<DraftFile>& files
) {
    lint::Catalog known = sides.known;
    bool any = false;
    for (const DraftFile& file : files) {
        lint::Report report;
        try {
            report = lint::lint_revision(known, file.read);
        } catch (const revision::StatementError& error) {
            const auto prefix =
                fmt::format("PostgreSQL can't read the drafted SQL: {}: ", error.line());
            if (error.code() != "sql_syntax" || !propose_failed_item(items, files, error, prefix)) {
                throw;
            }
            return true;
        }
        for (const lint::Finding& each : report.findings) {
            const std::size_t item = item_at(file, each.line, items.size());
            if (each.severity != lint::Severity::block || item == items.size() ||
                items[item].proposed()) {
                continue;
            }
            const bool back = each.direction == revision::Direction::downgrade;
            items[item].decide = fmt::format(
                "{}{} ({}). The safe way: {}",
                back ? "in the downgrade, " : "",
                each.message,
                lint::to_string(each.hazard),
                each.safe_way
            );
            any = true;
        }
    }
    return any;
}

void propose_failure(
    std::vector<Item>& items,
    const std::vector<DraftFile>& files,
    const revision::StatementError& error
) {
    if (!propose_failed_item(items, files, error, "it didn't run in the draft's trial: ")) {
        throw Error(
            ErrorKind::bug,
            "draft",
            fmt::format("the draft doesn't run: {}", error.what()),
            "nothing was written; report this to tapline's developers"
        );
    }
}

/// What the files leave different and no proposal names: told, whatever the reason.
bool propose_left(std::vector<Item>& items, const std::vector<catalog::Finding>& left) {
    bool any = false;
    for (const catalog::Finding& finding : left) {
        const Word word = read_word(finding.object);
        const bool told = std::any_of(items.begin(), items.end(), [&](const Item& item) {
            if (!item.proposed()) {
                return false;
            }
            // A part of what is proposed is told by it, and so is what comes to be inside it.
            return item.object == finding.object ||
                   (!word.part_kind.empty() && item.object == word.whole());
        });
        if (told) {
            continue;
        }
        Item item{.object = finding.object, .rank = Rank::proposal};
        const std::set<std::string> names = attribute_names(finding.expected, finding.found);
        item.decide = fmt::format(
            "the draft doesn't cover this difference: the object still has to be {} ({}). Write "
            "the missing SQL by hand",
            finding.change == catalog::Change::removed ? "removed" : "created or changed",
            joined(names)
        );
        items.push_back(std::move(item));
        any = true;
    }
    return any;
}

}  // namespace

Draft finish(const Sides& sides, std::vector<Item> items, const FinishOptions& options) {
    std::vector<std::string> ids{options.first.id};
    bool told = false;
    while (true) {
        std::vector<DraftFile> files = compose(items, options, ids);
        if (propose_hazards(sides, items, files)) {
            put_in_order(items);
            continue;
        }
        if (options.trial && !files.empty() && !files.front().page.guarded && !told) {
            const Trial trial = options.trial(files);
            if (trial.failure) {
                propose_failure(items, files, *trial.failure);
                put_in_order(items);
                continue;
            }
            told = propose_left(items, trial.left);
            if (told) {
                continue;  // comments only: there is nothing more to try
            }
        }
        return {std::move(items), std::move(files)};
    }
}

}  // namespace tapline::draft
