#include <memory>

#include "agent/cli/support/commands.hpp"
#include "agent/cli/support/journal_output.hpp"
#include "agent/endpoint/run.hpp"
#include "common/log.hpp"

namespace tapline::cli {

void add_endpoint_command(Command& app, int& exit_code) {
    auto flags = std::make_shared<endpoint::Flags>();
    auto* command =
        app.add_subcommand("endpoint", "Stand between the tap's program and the bar's backend");
    command->add_option("--config", flags->config, "Settings (default /etc/tapline/endpoint.toml)")
        ->type_name("FILE");
    command->add_option("--backend", flags->backend, "The backend's address: http://HOST:PORT")
        ->type_name("URL");
    command->add_option("--journal", flags->journals, "Journal file; repeat for several journals")
        ->type_name("FILE");
    command->add_option("--listen", flags->listen, "A loopback address (default 127.0.0.1:8471)");
    command->add_flag(
        "--refresh-screens",
        flags->refresh_screens,
        "After each settled pour, have the backend update the staff's screens"
    );
    command->add_flag(
        "--no-backend-fallback",
        flags->no_backend_fallback,
        "Never give a pour to the backend, also while central is away"
    );
    command->footer(
        {.examples =
             {"tapline-agent endpoint --backend http://hub:8000 --journal /var/lib/tap/journal.db"},
         .notes =
             "Point the tap's SERVER_URL here; `journal handover` does that and starts the "
             "service. The endpoint answers the tap's sync calls itself, subtracts uncharged pours "
             "from a guest's credit, and passes all other calls to the backend. A pour that "
             "central doesn't acknowledge within 2 s goes to the backend too, which charges it and "
             "frees the visit.\nExit codes: 0 stopped, 2 usage or settings, 5 internal error."}
    );
    command->callback([flags, &exit_code] {
        exit_code = run_verb(false, [&]() -> int {
            start_logging("tapline-endpoint", "info");
            endpoint::run(endpoint::load_settings(*flags), process_environment());
        });
    });
}

}  // namespace tapline::cli
