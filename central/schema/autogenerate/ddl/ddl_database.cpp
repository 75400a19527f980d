// Objects outside schemas: schemas themselves, extensions, publications and foreign servers.
#include <cstring>
#include <vector>

#include "central/schema/autogenerate/ddl/ddl_writers.hpp"
#include "central/schema/autogenerate/model/options.hpp"
#include "common/strings.hpp"

namespace tapline::draft::ddl {

namespace {

/// Lists a publication's tables and schemas. DROP accepts no column lists or row filters.
std::string published_objects(const catalog::Attributes& publication, bool with_filters) {
    std::vector<std::string> objects;
    for (const auto& [attribute, columns] : publication) {
        std::string_view table = attribute;
        if (!take_prefix(table, "table ")) {
            continue;
        }
        objects.push_back(fmt::format("TABLE ONLY {}", table));
        if (with_filters) {
            const std::string where =
                catalog::value_of(publication, fmt::format("where of {}", table));
            objects.back() += columns == "all columns" ? "" : fmt::format(" ({})", columns);
            objects.back() += where.empty() ? "" : fmt::format(" WHERE ({})", where);
        }
    }
    for (const std::string& schema : split_list(catalog::value_of(publication, "schemas"))) {
        objects.push_back("TABLES IN SCHEMA " + identifier(schema));
    }
    return joined(objects);
}

std::string publication_options(const Diff& publication) {
    std::vector<std::string> options;
    if (publication.changed("publish")) {
        options.push_back("publish = " + literal(publication.value("publish")));
    }
    if (publication.changed("via root")) {
        options.push_back(
            fmt::format("publish_via_partition_root = {}", publication.has("via root"))
        );
    }
    if (publication.changed("generated columns")) {
        options.push_back(
            "publish_generated_columns = " + literal(publication.value("generated columns", "none"))
        );
    }
    return joined(options);
}

std::string wrapper_clauses(const Diff& wrapper) {
    std::string sql;
    if (wrapper.changed("handler")) {
        sql += wrapper.has("handler") ? wrapper.clause(" HANDLER ", "handler") : " NO HANDLER";
    }
    if (wrapper.changed("validator")) {
        sql +=
            wrapper.has("validator") ? wrapper.clause(" VALIDATOR ", "validator") : " NO VALIDATOR";
    }
    return sql + foreign_options(wrapper, "options");
}

std::string server_version(const Diff& server) {
    if (!server.changed("version")) {
        return {};
    }
    return " VERSION " + (server.has("version") ? literal(server.value("version")) : "NULL");
}

}  // namespace

std::string create_schema(const Diff& schema) {
    return statement("CREATE {}", schema.reference());
}

std::string create_extension(const Diff& extension) {
    // Another server may lack this version, so it is named only if it was chosen.
    const std::string version = extension.value("version");
    const bool is_default = extension.detail("default version", version) == version;
    return statement(
        "CREATE {} WITH SCHEMA {}{}",
        extension.reference(),
        identifier(extension.value("schema")),
        is_default ? "" : " VERSION " + literal(version)
    );
}

Alteration alter_extension(const Diff& extension) {
    const std::string version = extension.value("version");
    if (strverscmp(version.c_str(), extension.old_value("version").c_str()) < 0) {
        return std::nullopt;  // Extensions rarely have scripts that lead to an older version.
    }
    std::string sql;
    if (extension.changed("version")) {
        sql += statement("ALTER {} UPDATE TO {}", extension.reference(), literal(version));
    }
    if (extension.changed("schema")) {
        sql += statement(
            "ALTER {} SET SCHEMA {}", extension.reference(), identifier(extension.value("schema"))
        );
    }
    return sql;
}

std::string create_publication(const Diff& publication) {
    const std::string objects =
        publication.has("all tables") ? "ALL TABLES" : published_objects(publication.after, true);
    return statement(
        "CREATE {}{} WITH ({})",
        publication.reference(),
        objects.empty() ? "" : " FOR " + objects,
        publication_options(publication)
    );
}

Alteration alter_publication(const Diff& publication) {
    if (publication.changed("all tables")) {
        return std::nullopt;
    }
    std::string sql;
    if (const std::string options = publication_options(publication); !options.empty()) {
        sql += statement("ALTER {} SET ({})", publication.reference(), options);
    }
    const std::string objects = published_objects(publication.after, true);
    if (objects != published_objects(publication.before, true)) {
        const std::string action = objects.empty()
                                       ? "DROP " + published_objects(publication.before, false)
                                       : "SET " + objects;
        sql += statement("ALTER {} {}", publication.reference(), action);
    }
    return sql;
}

std::string create_wrapper(const Diff& wrapper) {
    return statement("CREATE {}{}", wrapper.reference(), wrapper_clauses(wrapper));
}

Alteration alter_wrapper(const Diff& wrapper) {
    const std::string clauses = wrapper_clauses(wrapper);
    return clauses.empty() ? "" : statement("ALTER {}{}", wrapper.reference(), clauses);
}

std::string create_server(const Diff& server) {
    return statement(
        "CREATE {}{}{} FOREIGN DATA WRAPPER {}{}",
        server.reference(),
        server.has("type") ? " TYPE " + literal(server.value("type")) : "",
        server_version(server),
        identifier(server.value("wrapper")),
        foreign_options(server, "options")
    );
}

Alteration alter_server(const Diff& server) {
    if (server.changed("wrapper") || server.changed("type")) {
        return std::nullopt;
    }
    const std::string clauses = server_version(server) + foreign_options(server, "options");
    return clauses.empty() ? "" : statement("ALTER {}{}", server.reference(), clauses);
}

}  // namespace tapline::draft::ddl
