#include "central/schema/alembic_import/databases.hpp"

#include <random>
#include <string_view>

#include <fmt/format.h>

#include "central/db/pg/url.hpp"
#include "central/schema/catalog/scratch.hpp"
#include "central/schema/revision/execute.hpp"
#include "common/error.hpp"

namespace tapline::alembic {

static_assert(std::string_view(files_database).starts_with(catalog::scratch_schema.prefix));
static_assert(std::string_view(base_database).starts_with(catalog::scratch_schema.prefix));

Databases::Databases(Project& project) {
    const pg::DatabaseUrl url = pg::parse_database_url(server_.url(), "the private server");
    TAPLINE_CHECK(url.hosts.size() == 1);
    // `postgres` is otherwise unused, so an application may do there what it likes when it starts.
    const Target target{
        url.hosts.front().name, url.hosts.front().port, url.user, alembic_database, "postgres"};
    reset(alembic_database);
    std::random_device device;
    const std::string probe = fmt::format("probe{:08x}{:08x}", device(), device());
    pg::Session session(connect(alembic_database));
    session.run("CREATE TABLE public.alembic_version (version_num varchar(32) NOT NULL)");
    session.query("INSERT INTO public.alembic_version (version_num) VALUES ($1)", probe);
    project.connect(target, probe);
    session.run("DROP TABLE public.alembic_version");
    remember_roles();
}

void Databases::set_base(const revision::LineageSet& set, const std::vector<std::string>& ids) {
    reset(base_database);
    base_ = set.front().lineage.with_ancestors(ids);
    {
        revision::Runner runner(set, {.connect = connect(base_database)});
        for (const std::string& head : set.front().lineage.heads_of(base_)) {
            runner.upgrade(head);
        }
    }
    reset(alembic_database);
    remember_roles();
}

void Databases::remember_roles() {
    pg::Session session(connect("template1"));
    base_roles_ = session.text("SELECT array_agg(oid)::text FROM pg_roles");
}

void Databases::reset(const std::string& name) const {
    copy(base_.empty() ? "template0" : base_database, name);
}

void Databases::undo_alembic() const {
    reset(alembic_database);
    pg::Session session(connect("template1"));
    const pg::Result roles = session.query(
        "SELECT quote_ident(rolname) FROM pg_roles WHERE oid <> ALL ($1::text::oid[]) "
        "AND oid NOT IN (SELECT refobjid FROM pg_shdepend)",
        base_roles_
    );
    for (const pg::Row role : roles) {
        session.run(fmt::format("DROP ROLE {}", role.text(0)));
    }
}

void Databases::copy(const std::string& from, const std::string& to) const {
    pg::Session session(connect("template1"));
    session.run(fmt::format("DROP DATABASE IF EXISTS \"{}\" WITH (FORCE)", to));
    session.run(fmt::format("CREATE DATABASE \"{}\" TEMPLATE \"{}\"", to, from));
}

pg::ConnectOptions Databases::connect(const std::string& name) const {
    pg::ConnectOptions options;
    options.url = pg::with_database(server_.url(), name);
    return options;
}

}  // namespace tapline::alembic
