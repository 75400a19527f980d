// environment: what kind of database this is, and saying so.
#include "central/db/access/environment.hpp"

#include <memory>

#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "central/cli/support/revision_options.hpp"
#include "central/cli/support/typed_word.hpp"
#include "central/schema/migration/stamp.hpp"
#include "common/command_line.hpp"

namespace tapline::cli {

namespace {

struct EnvironmentOptions {
    std::string wanted;
    std::string confirm;
};

void run_environment(const Context& context, const EnvironmentOptions& options) {
    pg::Session session(context.connect_options());
    const std::string database(session.run("SELECT current_database()")[0].text(0));
    auto found = access::environment_of(session);
    if (!options.wanted.empty()) {
        const auto wanted = access::parse_environment(options.wanted);
        if (wanted < found.environment) {
            require_word(
                database,
                options.confirm,
                fmt::format(
                    "{} is {} and becomes {}: its schema may then be changed at any time",
                    database,
                    to_string(found.environment),
                    to_string(wanted)
                )
            );
        }
        migration::set_environment(session, wanted);
        found = access::environment_of(session);
    }
    print(
        context,
        {{"database", database},
         {"environment", to_string(found.environment)},
         {"said_by", found.source}},
        fmt::format(
            "{} is {}{}\n",
            database,
            to_string(found.environment),
            found.source.empty() ? ", because no environment has been set" : ""
        )
    );
}

}  // namespace

void add_environment_verb(Command& app, Context& context) {
    const auto options = std::make_shared<EnvironmentOptions>();
    Command* verb = add_verb(
        app,
        context,
        "environment",
        "show or set the database's environment: dev, staging or production"
    );
    verb->add_option("environment", options->wanted, "dev, staging or production; omit to show it");
    verb->add_option(
            "--confirm",
            options->confirm,
            "the confirmation word, required to set a less strict environment"
    )
        ->type_name("WORD");
    verb->footer(
        {.examples = {"tapline-central environment", "tapline-central environment production"},
         .notes = "In production, only a `change` may alter the schema."}
    );
    verb->callback([&context, options] { run_environment(context, *options); });
}

}  // namespace tapline::cli
