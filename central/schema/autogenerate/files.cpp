#include "central/schema/autogenerate/files.hpp"

#include <algorithm>

#include <fmt/format.h>

#include "central/schema/autogenerate/comment.hpp"
#include "common/revision/file.hpp"
#include "common/strings.hpp"

namespace tapline::draft {

namespace {

using revision::Direction;

// Lint reports the decisions too, but an upgrade of an empty database doesn't ask it.
constexpr std::string_view open_decisions_guard = R"sql(DO $guard$
BEGIN
    RAISE EXCEPTION 'this draft has open decisions: resolve each DECIDE comment, then delete this block';
END
$guard$;

)sql";

// A body that is a string has no recorded dependencies, so it may name objects that come later.
constexpr std::string_view unchecked_bodies = "SET LOCAL check_function_bodies = off;\n\n";

int line_count(std::string_view text) {
    return static_cast<int>(std::ranges::count(text, '\n'));
}

std::string with_allow_lines(const Step& step, Direction direction) {
    std::vector<std::string> lines = split_at(step.sql, '\n');
    for (const lint::Finding& hazard : step.hazards) {
        if (direction == Direction::upgrade && !step.allowed.contains(hazard.hazard)) {
            continue;
        }
        lines.at(static_cast<std::size_t>(hazard.line))
            .insert(
                0,
                fmt::format(
                    "-- tapline: allow {}: {}\n",
                    lint::to_string(hazard.hazard),
                    direction == Direction::upgrade ? "accepted with the draft's proposals"
                                                    : "needed to restore the previous schema"
                )
            );
    }
    return joined(lines, "\n");
}

class FileWriter {
  public:
    FileWriter(const OpenSteps& open, FileForm form) : open_(open), form_(form) {}

    void add_section(const Section& section, Direction direction, bool guarded) {
        append(fmt::format(
            "-- tapline: {}{}\n",
            direction == Direction::upgrade ? "upgrade" : "downgrade",
            section.transactional ? "" : " transaction=off"
        ));
        append(guarded ? open_decisions_guard : "");
        const bool has_bodies = std::ranges::any_of(section.steps, [](const Step& step) {
            return step.kind == Kind::routine && step.action != Action::drop;
        });
        append(has_bodies ? unchecked_bodies : "");
        for (std::size_t i = 0; i < section.steps.size(); ++i) {
            const Step& step = section.steps[i];
            const std::string reason = open_.reason(step, direction);
            if (reason.empty()) {
                lines_[line_] = i;
                append(written_out(step, direction) + "\n\n");
            } else if (form_ != FileForm::trial) {
                append(proposal(step.object, reason, with_allow_lines(step, direction)) + "\n");
            }
        }
    }

    void add_downgrade_as_comment(const Section& section) {
        append("-- On empty tables, this would be the downgrade:\n");
        for (const Step& step : section.steps) {
            for (const std::string& line : split_at(step.sql, '\n')) {
                append("-- > " + line + "\n");
            }
        }
    }

    [[nodiscard]] DraftFile file_with(const revision::NewRevision& headers) const {
        DraftFile file;
        file.revision = headers;
        file.revision.sql = std::string(trimmed(sql_, "\n")) + "\n";
        file.file = revision::compose(file.revision);
        file.read = revision::parse(file.file, file.revision.dialect);
        const int header_lines = line_count(file.file.bytes) - line_count(file.revision.sql);
        for (const auto& [line, index] : lines_) {
            file.lines[header_lines + line] = index;
        }
        return file;
    }

  private:
    [[nodiscard]] std::string written_out(const Step& step, Direction direction) const {
        if (form_ == FileForm::trial) {
            return step.sql;
        }
        const std::string note =
            step.decision.empty()
                ? ""
                : wrapped(plain(fmt::format("Accepted for {}: {}", step.object, step.decision)));
        return note + with_allow_lines(step, direction);
    }

    void append(std::string_view text) {
        sql_ += text;
        line_ += line_count(text);
    }

    const OpenSteps& open_;
    FileForm form_;
    std::string sql_;
    int line_ = 1;
    std::map<int, std::size_t> lines_;
};

}  // namespace

std::vector<DraftFile> compose_files(
    const Chain& chain,
    const OpenSteps& open,
    FileForm form,
    const revision::NewRevision& first,
    const std::vector<std::string>& ids
) {
    const bool guarded =
        form == FileForm::final && std::ranges::any_of(chain, [&](const StagePlan& stage) {
            return std::ranges::any_of(stage.upgrade.steps, [&](const Step& step) {
                return !step.decision.empty() && open.contains(step.object, Direction::upgrade);
            });
        });
    std::vector<DraftFile> files;
    for (std::size_t i = 0; i < chain.size(); ++i) {
        revision::NewRevision headers = first;
        headers.id = ids.at(i);
        if (chain.size() > 1 && chain[i].stage != Stage::main) {
            headers.message += fmt::format(" ({})", to_string(chain[i].stage));
        }
        if (i > 0) {
            headers.revises = {ids.at(i - 1)};
            headers.branch_labels.clear();
            headers.depends_on.clear();
        }
        FileWriter writer(open, form);
        writer.add_section(chain[i].upgrade, Direction::upgrade, guarded && i == 0);
        headers.phase = chain[i].phase.value_or(first.phase);
        if (chain[i].irreversible) {
            headers.irreversible = chain[i].irreversible;
            writer.add_downgrade_as_comment(chain[i].downgrade);
        } else {
            writer.add_section(chain[i].downgrade, Direction::downgrade, false);
        }
        files.push_back(writer.file_with(headers));
    }
    return files;
}

}  // namespace tapline::draft
