#include "common/revision/user_revisions.hpp"

#include <algorithm>
#include <cstdint>
#include <system_error>
#include <utility>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/revision/directory.hpp"
#include "common/revision/name.hpp"
#include "common/revision/syntax.hpp"
#include "common/revision/tokens.hpp"
#include "common/row_hash.hpp"
#include "common/strings.hpp"

namespace tapline::revision {
namespace {

void refuse_section_options(const Revision& revision, const Section& section) {
    if (!section.transaction || section.lock_timeout || section.statement_timeout) {
        syntax_error(
            {revision.file, Dialect::sqlite},
            section.line,
            "a section without transaction=off, lock_timeout or statement_timeout",
            "the agent sets the limits of a journal revision itself"
        );
    }
}

/// SQLite reads these characters as letters. SQL that was pasted from a web page could therefore
/// add a column called "glass TEXT" without any error.
void refuse_pasted_characters(const SourceFile& file) {
    const Source source{file.name, Dialect::sqlite};
    const std::string text = normalise(source, file.bytes);
    for (const Token& token : tokenize(text, Dialect::sqlite)) {
        // The second one is the UTF-8 prefix of U+2000 to U+203F: spaces, dashes and quotes.
        for (const std::string_view bytes : {"\u00A0", "\xE2\x80", "\u3000", "\uFEFF"}) {
            if (token.kind == TokenKind::word && token.text.find(bytes) != std::string_view::npos) {
                syntax_error(
                    source,
                    token.line,
                    "plain spaces, quotes and dashes",
                    fmt::format("'{}' has a non-breaking, invisible or typographic one", token.text)
                );
            }
        }
    }
}

void check_chain_size(const std::vector<SourceFile>& files) {
    std::size_t bytes = 0;
    for (const SourceFile& file : files) {
        // A single oversized file gets the more specific error of parse_user_revision().
        bytes += std::min(file.bytes.size(), max_user_file_bytes);
    }
    if (files.size() > max_user_revisions || bytes > max_user_total_bytes) {
        throw Error(
            ErrorKind::usage,
            "too_many_revisions",
            fmt::format(
                "the lineage journal has {} files with {} bytes; the limits are {} and {}",
                files.size(),
                bytes,
                max_user_revisions,
                max_user_total_bytes
            ),
            "combine or shorten the revisions that no device has applied yet"
        );
    }
}

/// Returns the length of the chain up to the revision that has this id or prefix.
std::size_t chain_length_at(std::span<const std::string> ids, const std::string& prefix) {
    std::vector<std::string> matches;
    std::size_t length = 0;
    for (std::size_t i = 0; i < ids.size(); ++i) {
        if (ids[i] == prefix) {
            return i + 1;
        }
        if (!prefix.empty() && ids[i].starts_with(prefix)) {
            matches.push_back(ids[i]);
            length = i + 1;
        }
    }
    if (matches.empty()) {
        const std::vector<std::string> newest_first(ids.rbegin(), ids.rend());
        refuse_name(
            "not_found",
            fmt::format("no journal revision is called '{}' or begins with it", prefix),
            ids.empty() ? "there are no revisions above base"
                        : "name base, head or one of " + first_few(newest_first, 6)
        );
    }
    if (matches.size() > 1) {
        refuse_name(
            "ambiguous",
            fmt::format("'{}' matches {}", prefix, first_few(matches, 6)),
            "give more characters of the id that you mean"
        );
    }
    return length;
}

}  // namespace

bool is_builtin_journal_id(std::string_view id) noexcept {
    std::string_view number = id.substr(0, id.find('_'));
    const bool has_prefix =
        take_prefix(number, "gen") || (take_prefix(number, "j") && number.size() == 4);
    return id == "empty" || (has_prefix && !number.empty() &&
                             number.find_first_not_of("0123456789") == std::string_view::npos);
}

Revision parse_user_revision(const SourceFile& file) {
    if (file.bytes.size() > max_user_file_bytes) {
        throw Error(
            ErrorKind::usage,
            "revision_too_large",
            fmt::format(
                "{} has {} bytes; the limit for a journal revision is {}",
                file.name,
                file.bytes.size(),
                max_user_file_bytes
            ),
            "split it into several revisions"
        );
    }
    refuse_pasted_characters(file);
    Revision revision = parse(file, Dialect::sqlite);
    if (is_builtin_journal_id(revision.id)) {
        throw Error(
            ErrorKind::usage,
            "reserved_revision_id",
            fmt::format("{}: ids like {} are reserved for tapline", file.name, revision.id),
            "choose another id, such as u0001_glass"
        );
    }
    if (revision.revises.size() > 1 || !revision.branch_labels.empty() ||
        !revision.depends_on.empty()) {
        throw Error(
            ErrorKind::usage,
            "not_a_chain",
            file.name + ": a journal revision can't have several parents, labels or dependencies",
            "name only the previous revision in 'Revises'; to wait for a PostgreSQL revision, "
            "name it in 'Requires Central'"
        );
    }
    refuse_section_options(revision, revision.upgrade);
    refuse_section_options(revision, revision.downgrade);
    std::erase(revision.revises, user_base_revision);
    return revision;
}

std::string chain_digest(std::string_view previous, std::string_view revision_digest) {
    return to_hex(sha256(fmt::format("tapline chain digest 1\n{}\n{}\n", previous, revision_digest))
    );
}

std::string chain_digest(std::span<const std::string> revision_digests) {
    std::string result;
    for (const std::string& revision_digest : revision_digests) {
        result = chain_digest(result, revision_digest);
    }
    return result;
}

UserRevisions load_user_revisions(std::vector<SourceFile> files) {
    check_chain_size(files);
    std::vector<Revision> revisions;
    std::vector<std::string> ids;
    for (const SourceFile& file : files) {
        revisions.push_back(parse_user_revision(file));
        ids.push_back(revisions.back().id);
    }
    UserRevisions chain{Lineage(std::move(revisions)), std::vector<SourceFile>(files.size())};
    if (chain.lineage.heads().size() > 1) {
        throw Error(
            ErrorKind::usage,
            "multiple_heads",
            "journal revisions must form one chain, but there are several heads: " +
                list_with_files(chain.lineage, chain.lineage.heads()),
            "run `tapline-central merge heads`; or take the branch that no device has applied, and "
            "set 'Revises' in its first file to "
            "the other branch's head"
        );
    }
    for (std::size_t i = 0; i < files.size(); ++i) {
        chain.files[chain.lineage.position(ids[i])] = std::move(files[i]);
    }
    return chain;
}

UserRevisions read_user_revisions(const std::filesystem::path& migrations_directory) {
    const std::filesystem::path directory = migrations_directory / user_lineage_name;
    std::error_code error;  // read_directory() reports all errors other than a missing directory.
    if (std::filesystem::status(directory, error).type() == std::filesystem::file_type::not_found) {
        return {};
    }
    return load_user_revisions(read_directory(directory));
}

bool is_user_lineage_directory(const std::filesystem::path& directory) {
    std::error_code error;
    const auto path = (std::filesystem::absolute(directory, error) / "").lexically_normal();
    return path.parent_path().filename() == user_lineage_name &&
           !std::filesystem::exists(path / user_lineage_name, error);
}

std::size_t resolve_user_target(
    std::span<const std::string> ids, std::size_t applied, std::string_view target
) {
    const Name name = parse_name(target);
    // The chain has no labels, so a name with one matches nothing.
    const std::string& symbol = name.label ? name.text : name.symbol;
    std::size_t start = applied;
    if (symbol == "head" || symbol == "heads") {
        start = ids.size();
    } else if (symbol == "base" || symbol == user_base_revision) {
        start = 0;
    } else if (!symbol.empty() || !name.steps) {
        start = chain_length_at(ids, symbol);
    }
    const std::int64_t length = static_cast<std::int64_t>(start) + name.steps.value_or(0);
    if (length < 0 || length > static_cast<std::int64_t>(ids.size())) {
        refuse_name(
            "too_many_steps",
            fmt::format(
                "'{}' goes past the {} of the lineage journal", target, length < 0 ? "base" : "head"
            ),
            "take fewer steps, or name the revision"
        );
    }
    return static_cast<std::size_t>(length);
}

std::vector<std::string> ids_of(const UserRevisions& chain) {
    std::vector<std::string> ids;
    ids.reserve(chain.files.size());
    for (const Revision& revision : chain.lineage.revisions()) {
        ids.push_back(revision.id);
    }
    return ids;
}

}  // namespace tapline::revision
