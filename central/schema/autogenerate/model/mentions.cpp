#include "central/schema/autogenerate/model/mentions.hpp"

#include <utility>

#include <fmt/format.h>

#include "central/schema/autogenerate/model/name.hpp"
#include "central/schema/catalog/names.hpp"
#include "common/revision/tokens.hpp"

namespace tapline::draft {

namespace {

bool references_key(const Schema& schema, const std::string& sql, const ObjectId& key) {
    const std::string definition = schema.value(key, "definition");
    const std::size_t open = definition.find('(');
    if (!schema.is_unique(key) || open == std::string::npos) {
        return false;
    }
    const std::string columns = definition.substr(open, definition.find(')') + 1 - open);
    return sql.find("REFERENCES " + schema.at(key).of.sql() + columns) != std::string::npos;
}

class NameIndex {
  public:
    explicit NameIndex(const Schema& schema) : schema_(schema) {
        for (const auto& [name, object] : schema.objects) {
            parts_[object.of].insert(name);
            if (name.part_kind().empty()) {
                by_name_[name.schema() + "." + name.name()].insert(name);
            }
        }
        parts_.erase("");
    }

    /// `table` is the table whose columns the SQL can use without naming it.
    ObjectIds used_by(const std::string& sql, const ObjectId& table) {
        const std::set<std::string> words = mentions_in(sql);
        ObjectIds named{table};
        for (const std::string& word : words) {
            named.insert(by_name_[word].begin(), by_name_[word].end());
        }
        ObjectIds used = named;
        for (const ObjectId& container : named) {
            for (const ObjectId& part : parts_[container]) {
                if (part.part_kind() == "column" ? words.contains(part.part())
                                                 : references_key(schema_, sql, part)) {
                    used.insert(part);
                }
            }
        }
        return used;
    }

  private:
    const Schema& schema_;
    std::map<std::string, ObjectIds> by_name_;
    Dependencies parts_;
};

}  // namespace

std::set<std::string> mentions_in(const std::string& sql) {
    std::set<std::string> words;
    std::string previous;
    bool after_dot = false;
    for (const revision::Token& token : revision::tokenize(sql, revision::Dialect::postgres)) {
        if (token.kind == revision::TokenKind::word ||
            token.kind == revision::TokenKind::quoted_identifier) {
            std::string_view text = token.text;
            std::string word = catalog::take_identifier(text);
            if (after_dot) {
                words.insert(fmt::format("{}.{}", previous, word));
            }
            words.insert(word);
            previous = std::move(word);
        }
        after_dot = token.text == ".";
    }
    return words;
}

Schema with_estimated_dependencies(catalog::Catalog catalog) {
    Schema schema{std::move(catalog)};
    NameIndex index(schema);
    for (const auto& [name, object] : schema.objects) {
        ObjectIds& used = schema.dependencies[name];
        for (const char* attribute :
             {"type",
              "collation",
              "attributes",
              "subtype",
              "arguments",
              "returns",
              "sql body",
              "function"}) {
            used.merge(index.used_by(schema.value(name, attribute), ""));
        }
        for (const char* attribute : {"definition", "generated", "using", "with check"}) {
            if (object.attributes.contains(attribute)) {
                used.merge(index.used_by(schema.value(name, attribute), object.of));
            }
        }
        schema.default_dependencies[name] = index.used_by(schema.value(name, "default"), "");
    }
    return schema;
}

}  // namespace tapline::draft
