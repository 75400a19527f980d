#include "central/schema/revision/lineages/destination.hpp"

#include <random>

#include <fmt/format.h>

#include "central/schema/revision/lineages/journal_lineage.hpp"
#include "central/schema/revision/lineages/revision_file.hpp"
#include "common/error.hpp"

namespace tapline::revision {

namespace {

void validate_with_new_files(const Destination& destination, const std::vector<SourceFile>& files) {
    if (destination.name == LineageName::journal) {
        std::vector<SourceFile> all = read_user_revisions(destination.root).files;
        all.insert(all.end(), files.begin(), files.end());
        check_required_central(load_user_revisions(std::move(all)).lineage, destination.root);
        return;
    }
    std::vector<Revision> revisions = destination.lineage.revisions();
    for (const SourceFile& file : files) {
        revisions.push_back(parse(file, Dialect::postgres));
        check_required_journal(revisions.back(), destination.root);
    }
    const Lineage validated(std::move(revisions), destination.dependency_ids);
}

}  // namespace

Destination find_destination(const LineageSelection& selection) {
    Destination destination;
    if (selects_only_journal(selection)) {
        destination.name = LineageName::journal;
        destination.root = selection.directory;
        destination.directory = destination.root / user_lineage_name;
        destination.lineage = read_journal_lineage(destination.root).lineage;
        return destination;
    }
    destination.name = selection.only().value_or(LineageName::app);
    const std::string root =
        selection.directory.empty() ? default_source_directory : selection.directory;
    destination.root = root;
    destination.directory = lineage_directory(root, destination.name);
    LineageOptions options;
    options.directory = root;
    options.only = destination.name;
    if (destination.name == LineageName::tapline) {
        LineageOptions app = options;
        app.only = LineageName::app;
        if (!std::filesystem::is_directory(root + "/app")) {
            app.directory.reset();
        }
        destination.dependencies = load_lineages(app);
        for (const auto& revision : destination.dependencies.front().lineage.revisions()) {
            destination.dependency_ids.insert(revision.id);
        }
    }
    destination.lineage = std::move(load_lineages(options).front().lineage);
    return destination;
}

std::string random_revision_id(const Lineage& lineage) {
    std::random_device device;
    std::string id;
    while (id.empty() || lineage.find(id) != nullptr) {
        const std::uint64_t high = device();
        id = fmt::format("{:012x}", (high << 32 | device()) & 0xffff'ffff'ffffULL);
    }
    return id;
}

void write_revisions(const Destination& destination, const std::vector<SourceFile>& files) {
    validate_with_new_files(destination, files);
    // Git doesn't keep an empty folder `journal`. If it can't be created, the write says why.
    std::error_code ignored;
    std::filesystem::create_directory(destination.directory, ignored);
    std::vector<std::filesystem::path> written;
    try {
        for (const SourceFile& file : files) {
            write_new_file(destination.directory, file.name, file.bytes);
            written.push_back(destination.directory / file.name);
        }
    } catch (const Error&) {
        for (const std::filesystem::path& path : written) {
            std::filesystem::remove(path, ignored);
        }
        throw;
    }
}

}  // namespace tapline::revision
