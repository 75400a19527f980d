#include "bench/lab/tls_central.hpp"

#include <fstream>

#include <sys/resource.h>

#include <fmt/format.h>

#include "common/error.hpp"

namespace tapline::bench {

TlsCentral::TlsCentral(
    const Lab& lab,
    const std::string& database_url,
    const std::filesystem::path& tls,
    const std::string& settings
)
    : port_(free_port()) {
    const std::string name = fmt::format("central-{}", port_);
    const std::filesystem::path config = lab.directory() / (name + ".toml");
    std::ofstream(config) << settings;
    const int metrics = free_port();
    Command command;
    command.arguments = {
        lab.programs().directory / "tapline-central",
        "serve",
        "--listen",
        fmt::format("127.0.0.1:{}", port_),
        "--metrics",
        fmt::format("127.0.0.1:{}", metrics),
        "--tls",
        tls,
        "--config",
        config};
    command.environment = lab.programs().environment;
    command.environment["DATABASE_URL"] = database_url;
    command.log = lab.log(name);
    child_ = std::make_unique<Child>(command);
    const auto ready = [this, metrics] {
        if (!child_->running()) {
            child_->require_success(std::chrono::seconds(0));
        }
        return http_status(metrics, "/metrics") == 200;
    };
    wait_until(ready, std::chrono::seconds(60), "tapline-central is ready");
}

void raise_file_limit(int needed) {
    rlimit files{};
    ::getrlimit(RLIMIT_NOFILE, &files);
    files.rlim_cur = files.rlim_max;
    if (::setrlimit(RLIMIT_NOFILE, &files) != 0 || files.rlim_cur < static_cast<rlim_t>(needed)) {
        throw Error(
            ErrorKind::refused,
            "file_limit",
            fmt::format(
                "this run needs {} open files, but the limit is {}", needed, files.rlim_max
            ),
            "raise it with `ulimit -Hn`, or measure fewer connections"
        );
    }
}

}  // namespace tapline::bench
