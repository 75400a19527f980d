#include "central/schema/rekey/files.hpp"

#include <sstream>

#include <fmt/format.h>

#include "central/schema/lint/lint.hpp"
#include "central/schema/lint/rekey_seal.hpp"
#include "central/schema/rekey/conversion.hpp"

namespace tapline::rekey {

namespace {

std::string_view reason_to_allow(lint::Hazard hazard, Stage stage) {
    using lint::Hazard;
    const bool contract = stage == Stage::contract;
    if (hazard == Hazard::blocks_reads_and_writes || hazard == Hazard::blocks_writes ||
        hazard == Hazard::many_tables_locked) {
        return "this changes only the catalog, and gives up each lock after 20 ms of waiting";
    }
    if (hazard == Hazard::relaxes_integrity || hazard == Hazard::fails_on_existing_rows) {
        return "the other column of each pair has the same constraints";
    }
    if (hazard == Hazard::may_keep_invalid_index) {
        return "the runner rebuilds an invalid index";
    }
    if (hazard == Hazard::access_change) {
        return "only the conversion's own triggers may run this function";
    }
    if (contract && (hazard == Hazard::data_loss || hazard == Hazard::breaks_clients)) {
        return "the guard above has checked that the new columns can take over";
    }
    if (contract && hazard == Hazard::cannot_be_checked) {
        return "this gives recreated views and sequences their former owners and grants";
    }
    return {};
}

}  // namespace

std::vector<revision::SourceFile> files_of(
    std::vector<revision::NewRevision> phases,
    const revision::Lineage& lineage,
    const std::string& date
) {
    lint::Catalog catalog;
    for (const revision::Revision& each : lineage.revisions()) {
        lint::apply(catalog, each.upgrade, each.file);
        catalog.mark_in_use();
    }
    std::vector<revision::SourceFile> files;
    Names parents = lineage.heads();
    for (revision::NewRevision& phase : phases) {
        phase.revises = parents;
        phase.create_date = date;
        parents = {phase.id};
        revision::SourceFile& file = files.emplace_back(revision::compose(phase));
        const revision::Revision read = revision::parse(file, phase.dialect);
        std::map<int, std::string> before_line{{read.upgrade.line + 1, lint::seal_of(read)}};
        for (const lint::Finding& finding : lint::lint_revision(catalog, read).findings) {
            const auto why = reason_to_allow(finding.hazard, read_step_name(phase.id)->stage);
            if (!why.empty()) {
                before_line[finding.line] +=
                    fmt::format("-- tapline: allow {}: {}\n", lint::to_string(finding.hazard), why);
            }
        }
        std::istringstream lines(file.bytes);
        file.bytes.clear();
        int number = 0;
        for (std::string line; std::getline(lines, line);) {
            file.bytes += before_line[++number] + line + "\n";
        }
    }
    return files;
}

bool is_generated_phase(const revision::Revision& revision) {
    const auto step = read_step_name(revision.id);
    return step && step->stage != Stage::contract && lint::is_sealed(revision);
}

}  // namespace tapline::rekey
