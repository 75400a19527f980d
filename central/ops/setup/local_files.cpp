#include "central/ops/setup/local_files.hpp"

#include <algorithm>

#include <unistd.h>

#include <fmt/format.h>

#include "central/db/pg/url.hpp"
#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/setup/config_edit.hpp"
#include "common/config.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/files.hpp"
#include "common/system/secret_file.hpp"
#include "common/system/test_hook.hpp"

namespace tapline::setup {

namespace {

namespace fs = std::filesystem;

constexpr const char* no_copy_problem = "no_copy_command";

bool needs_certificates(const LocalFiles& files) {
    return !files.tls_directory.empty() && !read_file_if_exists(files.tls.certificate);
}

void merge_certificate_names(const LocalFiles& files, Answers& answers, Problems& problems) {
    if (needs_certificates(files)) {
        return;
    }
    const trust::Material material = trust::load(files.tls);
    const auto certificate = pki::Certificate::from_pem(material.server_chain);
    if (answers.names.empty()) {
        answers.names = certificate.names();
    }
    for (const std::string& name : answers.names) {
        if (!std::ranges::contains(certificate.names(), name)) {
            add_problem(
                problems,
                "tls_name",
                fmt::format(
                    "the existing certificate is for {}, not for {}",
                    joined(certificate.names()),
                    printable(name)
                ),
                "leave --name out, or add the name with `tapline-central tls renew --name "
                "HOST`"
            );
        }
    }
    const UtcTime now = SystemClock().now_utc();
    if (certificate.not_after() <= now && !trust::renews_itself(material, now)) {
        add_problem(
            problems,
            "tls_expired",
            "the server's certificate has expired",
            "run `tapline-central tls renew`"
        );
    }
    if (!material.authority) {
        add_problem(
            problems,
            "tls_files",
            "no tap can be enrolled without the CA's key",
            "restore ca.key (docs/reference/trust.md)"
        );
    }
}

std::string config_text(std::string text, const LocalFiles& files, const Answers& answers) {
    const ConfigFile before = ConfigFile::parse(text, files.config.string());
    const auto add = [&](const std::string& key, const ConfigValue& value) {
        if (!before.has(key)) {
            text = with_setting(text, key, value);
        }
    };
    add("listen", answers.listen);
    if (!files.is_packaged && !files.tls_directory.empty()) {
        add("tls.dir", files.tls_directory.string());
    }
    // A bar that was set up earlier keeps what its staff see.
    if (!before.has("listen")) {
        add("page.mask_cards", true);
    }
    for (const auto& [key, value] :
         {std::pair{"page.zone", answers.zone},
          {"page.currency", answers.currency},
          {"page.units", answers.units}}) {
        // A bar that was set up earlier keeps its days.
        if (!value.empty() && (value != answers.zone || !before.has("listen"))) {
            add(key, value);
        }
    }
    if (!answers.copy_command.empty()) {
        add("backup.copy_command", answers.copy_command);
    }
    if (answers.accepts_no_copy) {
        add("alerts.ignore", std::vector<std::string>{no_copy_problem});
    }
    if (!answers.page_listen.empty() && !before.has("page.listen")) {
        // The packaged service finds the file among systemd's credentials.
        const bool is_credential = files.is_packaged && !files.tls_directory.empty();
        add("page.listen", answers.page_listen);
        for (const auto& [key, file] :
             {std::pair{"page.cert", files.tls.certificate}, {"page.key", files.tls.key}}) {
            add(key, (is_credential ? file.filename() : file).string());
        }
    }
    add("change.contacts", answers.contacts);
    add("change.one_person", answers.one_person.value_or(false));
    return text;
}

std::optional<change::DatabaseIdentity> identify_url(const std::string& url) {
    pg::ConnectOptions connect;
    connect.url = url;
    try {
        pg::Session session(connect);
        return change::identify(session);
    } catch (const Error&) {
        return std::nullopt;
    }
}

/// The service may use another role than setup, but not another database.
void check_stored_url(const fs::path& file, const std::string& url, Problems& problems) {
    const auto stored = read_file_if_exists(file);
    const auto wanted = stored && !url.empty() ? identify_url(url) : std::nullopt;
    if (!wanted) {
        return;
    }
    const auto served = identify_url(pg::parse_database_url(*stored, file.string()).url);
    if (!served || served->cluster != wanted->cluster || served->name != wanted->name) {
        add_problem(
            problems,
            "other_database",
            fmt::format("the service's URL in {} doesn't lead to this database", file.string()),
            "correct or remove that file"
        );
    }
}

}  // namespace

void merge_stored_answers(const LocalFiles& files, Answers& answers, Problems& problems) {
    ConfigFile config = ConfigFile::read(files.config, false);
    const auto merge = [&]<typename Value>(const char* key, Value& answer, const Value& stored) {
        if (!config.has(key)) {
            return;
        }
        if (answer != Value{} && answer != stored) {
            add_problem(
                problems,
                "setting_differs",
                fmt::format("{} has another value for {}", files.config.string(), key),
                fmt::format(
                    "leave the option out, or run `sudo tapline-central settings unset {}`", key
                )
            );
        }
        answer = stored;
    };
    merge("listen", answers.listen, config.text("listen").value_or(""));
    merge("change.contacts", answers.contacts, config.texts("change.contacts"));
    merge("change.one_person", answers.one_person, config.boolean("change.one_person"));
    merge(
        "backup.copy_command", answers.copy_command, config.text("backup.copy_command").value_or("")
    );
    merge(
        "alerts.ignore",
        answers.accepts_no_copy,
        std::ranges::contains(config.texts("alerts.ignore"), no_copy_problem)
    );
    answers.page_listen = config.text("page.listen").value_or("");
    collect(problems, [&] { merge_certificate_names(files, answers, problems); });
}

void check_writable(const fs::path& directory, Problems& problems) {
    fs::path existing = fs::absolute(directory);
    std::error_code ignored;
    while (!fs::exists(existing, ignored) && existing.has_relative_path()) {
        existing = existing.parent_path();
    }
    if (!fs::is_directory(existing, ignored) || ::access(existing.c_str(), W_OK | X_OK) != 0) {
        add_problem(
            problems,
            "not_writable",
            fmt::format("the directory {} can't be written", directory.string()),
            "check the path, and run the command with sudo"
        );
    }
}

void check_files(
    const LocalFiles& files,
    const Answers& answers,
    const std::string& database_url,
    Problems& problems
) {
    check_writable(files.config.parent_path(), problems);
    collect(problems, [&] {
        return config_text(read_file_if_exists(files.config).value_or(""), files, answers);
    });
    collect(problems, [&] { check_stored_url(files.database_url, database_url, problems); });
    collect(problems, [&] {
        if (!answers.names.empty() && needs_certificates(files)) {
            check_writable(files.tls_directory, problems);
            trust::check_server_names(answers.names, SystemClock().now_utc());
        }
    });
}

void write_files(const LocalFiles& files, const Answers& answers, const std::string& database_url) {
    fs::create_directories(files.config.parent_path());
    edit_config_file(files.config, [&](const std::string& text) {
        return config_text(text, files, answers);
    });
    test_stop_at("setup.configured");
    // An existing file stays; check_files() has verified that it names the same database.
    static_cast<void>(create_secret_file(files.database_url, database_url + "\n"));
    if (needs_certificates(files)) {
        static_cast<void>(trust::init(files.tls_directory, answers.names, SystemClock().now_utc()));
    }
    test_stop_at("setup.certificates");
}

}  // namespace tapline::setup
