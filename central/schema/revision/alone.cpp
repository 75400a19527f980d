#include "central/schema/revision/alone.hpp"

#include <optional>

#include <fmt/format.h>

#include "central/db/pg/quote.hpp"
#include "central/db/sql/parse_tree.hpp"
#include "common/error.hpp"
#include "common/revision/digest.hpp"
#include "common/revision/errors.hpp"
#include "common/revision/tokens.hpp"

namespace tapline::revision {

namespace {

using Found = std::optional<AloneStatement>;

constexpr const char* closed_list =
    "CREATE INDEX CONCURRENTLY name, DROP INDEX CONCURRENTLY, REINDEX (CONCURRENTLY) INDEX or "
    "TABLE, ALTER TABLE … DETACH PARTITION … CONCURRENTLY, ALTER TYPE … ADD VALUE IF NOT EXISTS, "
    "ALTER TABLE … VALIDATE CONSTRAINT, VACUUM, ANALYZE and batch steps";

std::string relation_name(sql::Node range) {
    const std::string schema = range["schemaname"].text();
    return (schema.empty() ? "" : pg::quote_name(schema) + ".") +
           pg::quote_name(range["relname"].text());
}

std::string dotted_name(sql::Node strings) {
    std::string name;
    for (const std::string& part : strings.strings()) {
        name += (name.empty() ? "" : ".") + pg::quote_name(part);
    }
    return name;
}

Found read_create_index(sql::Node node) {
    const std::string name = node["idxname"].text();
    if (!node["concurrent"].flag() || name.empty()) {
        return std::nullopt;
    }
    return AloneStatement{
        AloneKind::create_index, relation_name(node["relation"]), name, std::string{}};
}

Found read_drop(sql::Node node) {
    const bool one_index = node["removeType"].text() == "OBJECT_INDEX" &&
                           node["concurrent"].flag() && node["objects"].items().size() == 1;
    if (!one_index) {
        return std::nullopt;
    }
    const sql::Node items = node["objects"].items().front()["items"];
    return AloneStatement{AloneKind::drop_index, dotted_name(items), {}, {}};
}

Found read_reindex(sql::Node node) {
    bool concurrently = false;
    for (sql::Node option : node["params"].items()) {
        concurrently = concurrently || option["defname"].text() == "concurrently";
    }
    const std::string kind = node["kind"].text();
    if (!concurrently || (kind != "REINDEX_OBJECT_INDEX" && kind != "REINDEX_OBJECT_TABLE")) {
        return std::nullopt;
    }
    const AloneKind alone =
        kind == "REINDEX_OBJECT_INDEX" ? AloneKind::reindex_index : AloneKind::reindex_table;
    return AloneStatement{alone, relation_name(node["relation"]), {}, {}};
}

Found read_alter_table(sql::Node node) {
    if (node["cmds"].items().size() != 1 || !node["relation"]) {
        return std::nullopt;
    }
    const sql::Node command = node["cmds"].items().front();
    const std::string subtype = command["subtype"].text();
    const std::string table = relation_name(node["relation"]);
    if (subtype == "AT_ValidateConstraint") {
        return AloneStatement{
            AloneKind::validate_constraint, table, command["name"].text(), std::string{}};
    }
    if (subtype != "AT_DetachPartition") {
        return std::nullopt;
    }
    const sql::Node partition = command["def"];
    if (!partition["concurrent"].flag()) {
        return std::nullopt;
    }
    return AloneStatement{
        AloneKind::detach_partition,
        table,
        partition["name"]["relname"].text(),
        relation_name(partition["name"])};
}

Found read_enum(sql::Node node) {
    if (!node["skipIfNewValExists"].flag() || !node["newVal"]) {
        return std::nullopt;
    }
    return AloneStatement{
        AloneKind::add_enum_value, dotted_name(node["typeName"]), node["newVal"].text(), {}};
}

Found read_node(sql::Node statement) {
    if (statement.is("IndexStmt")) {
        return read_create_index(statement);
    }
    if (statement.is("DropStmt")) {
        return read_drop(statement);
    }
    if (statement.is("ReindexStmt")) {
        return read_reindex(statement);
    }
    if (statement.is("AlterTableStmt")) {
        return read_alter_table(statement);
    }
    if (statement.is("AlterEnumStmt")) {
        return read_enum(statement);
    }
    if (statement.is("VacuumStmt")) {
        const bool vacuum = statement["is_vacuumcmd"].flag();
        return AloneStatement{vacuum ? AloneKind::vacuum : AloneKind::analyze, {}, {}, {}};
    }
    return std::nullopt;
}

/// For syntax that is newer than the parser. Resuming an index build needs only the names before
/// the first bracket.
Found read_unparsed(const std::string& text) {
    for (const Token& token : tokenize(text, Dialect::postgres)) {
        if (token.text == "(") {
            const sql::Tree head = sql::Tree::parse(text.substr(0, token.offset) + "(x)");
            return head.statement().is("IndexStmt") ? read_create_index(head.statement())
                                                    : std::nullopt;
        }
    }
    return std::nullopt;
}

}  // namespace

std::optional<AloneStatement> find_alone(const std::string& sql) {
    const sql::Tree tree = sql::Tree::parse(sql);
    return tree.problem() ? read_unparsed(sql) : read_node(tree.statement());
}

AloneStatement read_alone(const Revision& revision, const Statement& statement) {
    Found found = find_alone(statement.text);
    if (!found) {
        const Error cause(
            ErrorKind::usage,
            "not_alone",
            "transaction=off doesn't allow this statement, because after a crash "
            "tapline couldn't tell whether it ran",
            fmt::format(
                "transaction=off allows only {}; put everything else into a revision of its own",
                closed_list
            )
        );
        throw StatementError(revision.file, statement.line, cause);
    }
    return std::move(*found);
}

std::vector<Piece> pieces_of(const Revision& revision, Direction direction) {
    const Section& section = revision.section(direction);
    std::vector<Piece> pieces;
    // The guards against lost rows see only downgrades that are one transaction. A generated file
    // that still names its own digest is known to drop nothing of the bar's (central/schema/rekey).
    const bool takes_blocks =
        !section.transaction && (direction == Direction::upgrade ||
                                 revision.upgrade.raw.find(digest(revision)) != std::string::npos);
    auto batch = section.batches.begin();
    for (std::size_t i = 0; i < section.statements.size(); ++i) {
        Piece piece;
        piece.first = i;
        piece.end = i + 1;
        if (batch != section.batches.end() && batch->statement == i) {
            piece.kind = Piece::Kind::batch;
            piece.batch = &*batch++;
        } else if (!section.transaction) {
            // A DO block commits with its line in the ledger, so a crash leaves no doubt about it.
            if (!takes_blocks ||
                !is_word(tokenize(section.statements[i].text, Dialect::postgres).front(), "DO")) {
                piece.kind = Piece::Kind::alone;
                piece.alone = read_alone(revision, section.statements[i]);
            }
        } else if (!pieces.empty() && pieces.back().kind == Piece::Kind::together) {
            pieces.back().end = i + 1;
            continue;
        }
        pieces.push_back(std::move(piece));
    }
    if (pieces.empty()) {
        pieces.push_back(Piece{});
    }
    return pieces;
}

}  // namespace tapline::revision
