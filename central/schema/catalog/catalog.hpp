// What a database's schema consists of, as plain values: names with attributes, without OIDs,
// column order, statistics or anything else that two equal schemas may differ in. Pure.
#pragma once

#include <map>
#include <set>
#include <string>

#include "central/schema/catalog/object_id.hpp"
#include "central/schema/revision/lineages/lineage_set.hpp"

namespace tapline::catalog {

/// By name ("type", "not null", "definition"), in PostgreSQL's own words. What is at its default
/// isn't there.
using Attributes = std::map<std::string, std::string>;

/// "" for what isn't there.
[[nodiscard]] std::string value_of(const Attributes& attributes, const std::string& name);

/// The names of the attributes that either side has.
[[nodiscard]] std::set<std::string> attribute_names(
    const Attributes& expected, const Attributes& found
);

struct Object {
    Attributes attributes;
    /// The object that this one is a part of, so that a table that is gone doesn't report each of
    /// its columns. Empty: stands alone.
    ObjectId of;
    /// The object of a parent table that this one was inherited from: what both say is said once.
    ObjectId follows;
    /// Schema that decides which lineage it belongs to. Of a trigger it is the function's, because
    /// the lineage `tapline` puts triggers on the bar's tables. Not compared.
    std::string home;
    /// What drafts need besides, such as a column's "position". Equal schemas may differ in these,
    /// so they are neither compared nor stored in snapshots.
    Attributes details{};
};

/// Object words are those of `check --json`: "table pours column volume_ml", "index ix_x";
/// `public.` is left out, other schemas are written, names that aren't plain are quoted.
using Objects = std::map<ObjectId, Object, std::less<>>;

/// The named objects that exist, and their parts at every level.
[[nodiscard]] Objects with_parts(const Objects& objects, ObjectIds names);
void drop_with_parts(Objects& objects, ObjectIds names);

/// The roles that `@owner` stands for: those that own most of what each lineage made.
struct Owners {
    std::string app;
    std::string tapline;
};

struct Catalog {
    int server_major = 0;
    Owners owners;  ///< of the database that it was read from; not compared
    Objects objects;
};

/// What each lineage's revisions make: home `tapline`, and everything else.
struct Parts {
    Catalog app;
    Catalog tapline;

    [[nodiscard]] Catalog& of(revision::LineageName name) {
        return name == revision::LineageName::app ? app : tapline;
    }
};

[[nodiscard]] Parts split(Catalog whole);

}  // namespace tapline::catalog
