#include "agent/handover/handover.hpp"

#include <algorithm>
#include <array>
#include <filesystem>
#include <optional>

#include <unistd.h>

#include <fmt/format.h>

#include "agent/doctor/looks.hpp"
#include "agent/doctor/no_backend.hpp"
#include "agent/handover/bait.hpp"
#include "agent/handover/redirect.hpp"
#include "agent/handover/switch_on.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/service/living.hpp"
#include "common/error.hpp"
#include "common/system/shell.hpp"

namespace tapline::handover {

namespace {

using doctor::Check;
using doctor::Report;
using doctor::Tell;
using doctor::Verdict;

constexpr std::chrono::seconds quick_check{4};
/// Of all looks together, besides the watch.
constexpr std::chrono::seconds looks_limit{120};

/// Of what the doctor's groups tell, that which matters here.
constexpr std::array<std::string_view, 14> shown{
    "identity",
    "certificate_dates",
    "central_reachable",
    "journal_file",
    "journal_in_memory",
    "journal_adopted",
    "journal_integrity",
    "stray_journal",
    "foreign_status",
    "central_accepts",
    "tap_program",
    "old_loop_settings",
    "lock",
    "old_loop"};
// Unless these are ok, nothing is switched on; the others mustn't fail.
constexpr std::array<std::string_view, 4> must_be_ok{
    "settings", "journal_file", "journal_adopted", "central_accepts"};
constexpr std::array<std::string_view, 3> must_not_fail{
    "identity", "certificate_dates", "journal_integrity"};

/// The service doesn't see the variables of the technician's shell.
Environment without_our_variables(const Environment& environment) {
    return [environment](const std::string& name) -> std::optional<std::string> {
        const bool ours = name.starts_with("TAPLINE_") && name != "TAPLINE_CONFIG";
        return ours ? std::nullopt : environment(name);
    };
}

class Handover {
  public:
    Handover(const Order& order, const Tell& tell, const std::function<void()>& waits)
        : order_(order),
          tell_(tell),
          waits_(waits),
          environment_(without_our_variables(order.environment)) {}

    [[nodiscard]] Outcome run() {
        read_settings();
        no_backend_ = !order_.backend && doctor::has_no_backend(order_.look, order_.journal);
        look();
        const auto served = service::served_by(
            service::living_agents(settings_.status_file, environment_), order_.journal
        );
        if (served) {
            const auto holder = fmt::format("process {} already serves the journal", served->pid);
            add({"lock", Verdict::ok, holder, "", order_.journal});
        }
        if (no_backend_) {
            return run_without_backend(served.has_value());
        }
        inspect_sender();
        if (is("journal_adopted", Verdict::ok)) {
            plan_endpoint();
        }
        if (uses_endpoint()) {
            return run_with_endpoint(served.has_value());
        }
        if (served) {
            tell_served();
        } else if (!is("settings", Verdict::ok)) {
            // Guests would be refused for the length of the watch, and nothing could follow.
            add({"old_loop", Verdict::skip, "not tried: see settings", "", order_.journal});
        } else if (!order_.check_only && has_foreign_taps()) {
            add({"old_loop", Verdict::skip, "not tried: see central_accepts", "", order_.journal});
        } else {
            try_loop();
        }
        if (blocked(served.has_value())) {
            return std::move(outcome_);
        }
        if (order_.check_only) {
            return end(served ? "old_loop_unknown" : "checked", served ? 1 : 0);
        }
        return switch_over();
    }

  private:
    Outcome run_without_backend(bool served) {
        if (!served) {
            take(lock_group(order_.journal), looks_limit);
        }
        if (blocked(served)) {
            return std::move(outcome_);
        }
        return order_.check_only ? end("checked", 0) : switch_over();
    }

    Outcome run_with_endpoint(bool served) {
        if (!served) {
            take(lock_group(order_.journal), looks_limit);
        }
        if (!blocked(served) && !order_.check_only) {
            outcome_ = switch_over();
            inspect_sender();
        }
        add(old_loop_check());
        if (!outcome_.code.empty()) {
            return std::move(outcome_);
        }
        if (!served || is("old_loop", Verdict::ok)) {
            return end("checked", 0);
        }
        return end(is("old_loop", Verdict::fail) ? "old_loop_runs" : "old_loop_unknown", 1);
    }

    void inspect_sender() {
        const auto checks = doctor::look_at(
            doctor::sender_group(order_.look, settings_, order_.journal),
            all_,
            std::chrono::steady_clock::now() + looks_limit
        );
        endpoint_ = checks.front();
        second_sender_ = checks.back();
    }

    /// Without a plan, somebody may still have started an endpoint by hand.
    [[nodiscard]] bool uses_endpoint() const { return plan_ || endpoint_.verdict == Verdict::ok; }

    [[nodiscard]] Check old_loop_check() const {
        auto check = second_sender_;
        check.id = "old_loop";
        if (check.verdict == Verdict::skip) {
            check.measured = "no running tap program calls the local endpoint yet";
        }
        if (check.verdict == Verdict::skip || check.verdict == Verdict::warn) {
            check.verdict = Verdict::unknown;
        }
        return check;
    }

    void plan_endpoint() {
        auto plan = plan_redirect(order_);
        Check check{"endpoint", Verdict::ok, "", "", order_.journal};
        if (plan.obstacle.empty()) {
            check.measured =
                fmt::format("{} will forward to {}", plan.config.url(), plan.config.backend);
            plan_ = std::move(plan);
        } else if (uses_endpoint()) {
            check = endpoint_;
        } else {
            check.verdict = Verdict::warn;
            check.measured = fmt::format(
                "not used, because {}. {}",
                plan.obstacle,
                settings_.custody ? "Overdraft risk: while central is away, the backend authorises "
                                    "against a stale balance, so a guest can pour without limit"
                                  : "tap_gate = \"ack\" prevents overdrafts by stopping the tap "
                                    "while central is away"
            );
            check.what_to_do = has_systemd(order_.look)
                                   ? "To use it, run the handover with --backend URL."
                                   : "To use it, run `tapline-agent endpoint` and point the tap's "
                                     "SERVER_URL at it.";
            if (settings_.custody) {
                check.what_to_do +=
                    " Otherwise set tap_gate = \"ack\" in agent.toml, which stops the tap while "
                    "central is away.";
            }
        }
        add(std::move(check));
    }

    /// Ends the outcome if a step fails.
    [[nodiscard]] bool completes(const std::vector<Step>& steps) {
        const auto failure = run_steps(steps, [this](Check check) {
            check.subject = order_.journal;
            add(std::move(check));
        });
        if (!failure.empty()) {
            end_as(outcome_code(failure, "not_switched_on").c_str(), 1);
        }
        return failure.empty();
    }

    void add(Check check) {
        tell_(check);
        all_.push_back(check);
        outcome_.checks.push_back(std::move(check));
    }

    void end_as(const char* code, int exit_code) {
        outcome_.code = code;
        outcome_.exit_code = exit_code;
    }

    Outcome end(const char* code, int exit_code) {
        end_as(code, exit_code);
        return std::move(outcome_);
    }

    void read_settings() {
        auto flags = order_.flags;
        flags.journals = {order_.journal};
        settings_ = service::load_settings(flags, environment_, false);
        config_ =
            flags.config.value_or(environment_("TAPLINE_CONFIG").value_or(service::default_config));
        const bool none = settings_.central.empty();
        add(
            {"settings",
             none ? Verdict::fail : Verdict::ok,
             none ? fmt::format("{} doesn't contain central's address", config_)
                  : fmt::format("{}: central is {}", config_, settings_.central),
             none ? "Add this line to the file: central = \"https://HOST:PORT\"; then enroll." : "",
             ""}
        );
    }

    void take(const doctor::Group& group, std::chrono::seconds limit) {
        const auto until = std::chrono::steady_clock::now() + limit;
        for (auto& check : doctor::look_at(group, all_, until)) {
            // A new program can't run before its journal exists.
            const bool is_moot =
                no_backend_ && (check.id == "old_loop_settings" || check.id == "tap_program");
            if (std::ranges::contains(shown, check.id) && !is_moot) {
                add(std::move(check));
            } else {
                all_.push_back(std::move(check));
            }
        }
    }

    void look() {
        const auto& journal = order_.journal;
        for (const auto& group :
             {doctor::identity_group(settings_),
              doctor::central_group(settings_),
              doctor::storage_group(journal),
              doctor::journal_group(journal, quick_check),
              doctor::versions_group(settings_, journal, doctor::NewJournal::introduced),
              doctor::stray_group(
                  order_.look, {journal}, doctor::sent_journals(order_.flags, environment_)
              ),
              doctor::tap_group(order_.look, journal),
              doctor::old_loop_group(order_.look, settings_, journal)}) {
            take(group, looks_limit);
        }
    }

    [[nodiscard]] bool has_foreign_taps() const {
        const auto accepts = find("central_accepts");
        return accepts && accepts->code == doctor::foreign_taps_code;
    }

    void try_loop() {
        if (is("journal_adopted", Verdict::ok)) {
            waits_();
        }
        take(trial_group({order_.journal, order_.look, order_.wait}), order_.wait + looks_limit);
        if (is("lock", Verdict::ok)) {
            // The watch may have ended by a signal, or the disk.
            take(clean_up_group(order_.journal), looks_limit);
        }
    }

    void tell_served() {
        if (second_sender_.verdict == Verdict::fail) {
            add(old_loop_check());
            return;
        }
        const auto& journal = order_.journal;
        add(
            {"old_loop",
             Verdict::unknown,
             "the old sync loop can't be tested while an agent is running",
             fmt::format(
                 "To verify: sudo systemctl stop tapline-agent; tapline-agent journal handover {} "
                 "--check; then start the agent again.",
                 in_shell_quotes(journal)
             ),
             journal}
        );
    }

    [[nodiscard]] std::optional<Check> find(std::string_view id) const {
        for (const auto& check : all_) {
            if (check.id == id) {
                return check;
            }
        }
        return std::nullopt;
    }

    [[nodiscard]] bool is(std::string_view id, Verdict verdict) const {
        const auto check = find(id);
        return check && check->verdict == verdict;
    }

    /// Ends the outcome when something stands in the way.
    [[nodiscard]] bool blocked(bool served) {
        const auto bad = [this](std::string_view id) { return !is(id, Verdict::ok); };
        const auto failed = [this](std::string_view id) { return is(id, Verdict::fail); };
        const bool may_have_loop = !uses_endpoint() && !no_backend_;
        const bool marked = may_have_loop && served && is("foreign_status", Verdict::warn);
        const bool unknown = may_have_loop && !served && bad("old_loop") && !order_.unproven;
        if (failed("journal_integrity")) {
            end_as("damaged", 5);
        } else if (failed("lock")) {
            end_as("locked", 3);
        } else if (marked || failed("old_loop")) {
            end_as("old_loop_runs", 1);
        } else if (
            std::any_of(must_be_ok.begin(), must_be_ok.end(), bad) ||
            std::any_of(must_not_fail.begin(), must_not_fail.end(), failed)
        ) {
            end_as("not_ready", 1);
        } else if (unknown) {
            end_as("old_loop_unknown", 1);
        }
        return !outcome_.code.empty();
    }

    Outcome switch_over() {
        const SwitchOn steps{
            order_.look,
            journal::real_journal_path(order_.journal),
            config_,
            settings_.status_file,
            environment_};
        if (!has_systemd(order_.look)) {
            outcome_.commands = commands_for(steps);
            return end("no_systemd", 1);
        }
        const bool already = is_on(steps) && (!plan_ || is_redirected(*plan_));
        if (plan_ && !completes(preparation_steps(*plan_, order_))) {
            return std::move(outcome_);
        }
        for (auto& check : switch_on(steps, tell_)) {
            outcome_.checks.push_back(std::move(check));
        }
        const bool done =
            std::all_of(outcome_.checks.end() - 4, outcome_.checks.end(), [](const Check& check) {
                return check.verdict == Verdict::ok;
            });
        if (!done) {
            return end("not_switched_on", 1);
        }
        if (plan_ && !completes(redirect_steps(*plan_, order_))) {
            return std::move(outcome_);
        }
        return end(already ? "already_handed_over" : "handed_over", 0);
    }

    const Order& order_;
    const Tell& tell_;
    const std::function<void()>& waits_;
    Environment environment_;
    service::Settings settings_;
    std::string config_;
    Report all_;  ///< also what isn't shown
    bool no_backend_ = false;
    std::optional<RedirectPlan> plan_;
    Check endpoint_;
    Check second_sender_;
    Outcome outcome_;
};

}  // namespace

void require_root(const doctor::Look& look) {
    if (look.real() && ::geteuid() != 0) {
        throw Error(
            ErrorKind::refused,
            "not_root",
            "a handover needs root, because it inspects other users' processes and writes "
            "systemd's settings",
            "Run the command with sudo."
        );
    }
}

Outcome hand_over(const Order& order, const Tell& tell, const std::function<void()>& waits) {
    require_root(order.look);
    return Handover(order, tell, waits).run();
}

}  // namespace tapline::handover
