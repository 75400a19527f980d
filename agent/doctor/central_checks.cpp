// What central says, asked by the agent's own client, with its certificate and its limits.
#include <algorithm>
#include <exception>
#include <iterator>
#include <memory>
#include <optional>
#include <vector>

#include <boost/asio/co_spawn.hpp>
#include <boost/asio/io_context.hpp>
#include <fmt/format.h>
#include <nlohmann/json.hpp>

#include "agent/doctor/agent_problems.hpp"
#include "agent/doctor/looks.hpp"
#include "agent/identity/identity.hpp"
#include "agent/journal/file/owner.hpp"
#include "agent/journal/journal.hpp"
#include "agent/journal/pours/clock_reading.hpp"
#include "agent/journal/pours/identity.hpp"
#include "agent/journal/schema/adoption/raise.hpp"
#include "agent/service/living.hpp"
#include "agent/sync/attempt_record.hpp"
#include "agent/sync/hello_of.hpp"
#include "agent/sync/link/client.hpp"
#include "agent/sync/link/https_transport.hpp"
#include "common/error.hpp"
#include "common/json_text.hpp"
#include "common/log.hpp"
#include "common/strings.hpp"
#include "common/system/clock.hpp"
#include "common/version.hpp"
#include "common/wire/wire_findings.hpp"

namespace asio = boost::asio;

namespace tapline::doctor {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds answer_limit = 4s;
constexpr std::chrono::milliseconds group_limit = 5s;
constexpr int max_hellos = 5;

/// One way to central. Nothing here moves.
class Way {
  public:
    explicit Way(const service::Settings& settings)
        : identity_(identity_of(settings)),
          transport_(sync::parse_central_url(settings.central), {}, trust(settings)),
          client_(transport_, identity_ ? identity_->name : settings.name, std::string(version)) {}

    [[nodiscard]] http::Response ready() {
        return wait(transport_.send(http::Request("GET", "/readyz"), answer_limit));
    }

    [[nodiscard]] wire::Outcome<wire::HelloReply> hello(wire::Hello hello) {
        hello.controller = name();
        return wait(client_.hello(std::move(hello), answer_limit));
    }

    [[nodiscard]] http::Response findings(const wire::Findings& found) {
        constexpr std::chrono::milliseconds limit = 20s;
        return wait(client_.post("/v1/findings", wire::encode(found), limit));
    }

    [[nodiscard]] bool has_certificate() const { return identity_.has_value(); }

    [[nodiscard]] const std::string& name() const { return identity_ ? identity_->name : name_; }

    [[nodiscard]] bool can_show_itself() const { return !needs_identity_ || identity_.has_value(); }

  private:
    std::optional<identity::Identity> identity_of(const service::Settings& settings) {
        name_ = settings.name;
        needs_identity_ = sync::parse_central_url(settings.central).tls;
        return needs_identity_ ? identity::load(settings.state_dir) : std::nullopt;
    }

    sync::TransportTrust trust(const service::Settings& settings) {
        sync::TransportTrust trust;
        trust.proxy = settings.proxy;
        if (identity_) {
            trust.credentials = [shown = identity_->credentials] { return shown; };
            trust.dates_count = &clock_synchronized;
        }
        return trust;
    }

    template <typename Answer>
    Answer wait(asio::awaitable<Answer> asking) {
        std::optional<Answer> answer;
        std::exception_ptr failed;
        asio::co_spawn(io_, std::move(asking), [&](std::exception_ptr failure, Answer what) {
            failed = std::move(failure);
            answer = std::move(what);
        });
        io_.restart();
        io_.run();
        if (failed) {
            std::rethrow_exception(failed);
        }
        return std::move(*answer);
    }

    std::string name_;
    bool needs_identity_ = false;
    asio::io_context io_{1};  // before the transport: the connection must be gone first
    std::optional<identity::Identity> identity_;
    sync::HttpsTransport transport_;
    sync::Client client_;
};

/// A problem's own words, where it is one (docs/reference/wire.md).
std::string words_of(const std::string& body) {
    const auto problem = try_parse_json(body);
    const auto text = [&problem](const char* name) {
        return problem.is_object() && problem.contains(name) && problem[name].is_string()
                   ? problem[name].get<std::string>()
                   : std::string();
    };
    const std::string title = text("title");
    const std::string detail = text("detail");
    if (title.empty()) {
        return body;
    }
    return detail.empty() ? title : title + ": " + detail;
}

void ask_ready(const service::Settings& settings, const Tell& tell) {
    Check check{
        "central_reachable",
        Verdict::skip,
        "central's address is not set, or only root can read it",
        "",
        ""};
    if (settings.central.empty()) {
        tell(check);
        return;
    }
    Way way(settings);
    if (!way.can_show_itself()) {
        check.measured = "not checked, because there is no usable certificate: see identity";
        tell(check);
        return;
    }
    try {
        const auto answer = way.ready();
        const bool ready = answer.status == 200;
        check.verdict = ready ? Verdict::ok : Verdict::fail;
        check.measured = fmt::format(
            "{} answers {}{}",
            settings.central,
            answer.status,
            ready ? "" : ": " + printable(words_of(answer.body), 400)
        );
        if (!ready) {
            const bool foreign =
                wire::decode_problem(answer.status, answer.body).code == "not_tapline";
            check.what_to_do = problem_remedy(foreign ? "not_tapline" : "central_not_ready");
        }
    } catch (const Error& failure) {
        check.verdict = Verdict::fail;
        check.measured = failure.what();
        check.what_to_do = failure.hint();
    }
    tell(check);
}

/// Name and boot are those of the agent which serves the journal, or did: in a container the
/// sandbox of a service may see another boot than we do, and central would take us for a second
/// device with the same journal.
struct Shown {
    std::string name;  ///< empty: nobody served it
    std::string boot = boot_id();
    /// Central stores what the handover's hello reports, so that must agree with the agent's.
    bool remote_revisions = true;
    std::optional<wire::AttemptOutcome> outcome{};
};

Shown shown_by(const service::Settings& settings, const std::string& journal) {
    const auto agents = service::known_agents(settings.status_file, process_environment());
    const auto served = service::served_by(agents, journal);
    if (!served) {
        return {"", boot_id(), settings.remote_revisions};
    }
    return {
        served->name,
        served->boot_id,
        served->journal.remote_revisions,
        served->journal.revision_order};
}

bool would_introduce(const Way& way, const Shown& shown, const std::string& journal) {
    const auto known = journal::read_central_word(journal::real_journal_path(journal));
    return !way.has_certificate() && shown.name.empty() && known.revision.empty();
}

struct Question {
    wire::Hello hello;
    std::vector<std::int64_t> taps;  ///< of the newest pours
    /// A copy of an SD image also has the settled pours of its master.
    std::vector<std::int64_t> unsettled_taps;
};

Question compose(const std::string& journal, const Shown& shown) {
    const auto reader = journal::JournalReader::look(journal);
    const auto identity = reader->identity();
    auto hello = sync::hello_of(*reader, identity.acked_through, identity.acked_hash);
    hello.agent_version = version;
    hello.fingerprint = journal::hardware_fingerprint();
    hello.clock.utc_ms = system_clock().now_utc().time_since_epoch().count();
    hello.clock.boot_id = shown.boot;
    hello.user_revisions->accepts_remote = shown.remote_revisions;
    // The status lags a little, but on a full SD card only the status has the newest attempt.
    const auto stored = sync::read_attempt(journal::real_journal_path(journal)).outcome;
    const bool current = stored && (!shown.outcome || shown.outcome->attempt == stored->attempt);
    hello.user_revisions->outcome = current ? stored : shown.outcome;
    return {std::move(hello), reader->newest_taps(false), reader->newest_taps(true)};
}

/// Those of the journal's taps whose pours central keeps in quarantine.
std::vector<std::int64_t> foreign_taps(
    const wire::HelloReply& reply, const std::vector<std::int64_t>& taps
) {
    std::vector<std::int64_t> foreign;
    std::copy_if(taps.begin(), taps.end(), std::back_inserter(foreign), [&](std::int64_t tap) {
        return !reply.taps.empty() && !std::ranges::contains(reply.taps, tap);
    });
    return foreign;
}

Check verdict_of(
    const wire::HelloReply& reply, const Question& question, const std::string& controller
) {
    Check check{"central_accepts", Verdict::ok, "", "", ""};
    if (const auto foreign = foreign_taps(reply, question.unsettled_taps); !foreign.empty()) {
        std::vector<std::int64_t> own = question.taps;
        std::erase_if(own, [&](std::int64_t tap) {
            return !std::ranges::contains(foreign, tap) && !std::ranges::contains(reply.taps, tap);
        });
        check.verdict = Verdict::fail;
        check.code = foreign_taps_code;
        check.measured = fmt::format(
            "this journal has pours of tap {}, but central accepts only tap {} from {}: the other "
            "pours stay in quarantine",
            joined(foreign),
            joined(reply.taps),
            controller
        );
        check.what_to_do = fmt::format(
            "First check TAP_ID in the tap's settings; without a valid one, it pours as tap 1. If "
            "it "
            "is wrong, correct it, and charge these pours with `quarantine resolve --tap N`. Only "
            "if "
            "it is right, central's operator must register this machine's taps: tapline-central "
            "devices "
            "taps {} --tap {}, and then tapline-central quarantine retry --all",
            controller,
            joined(own, " --tap ")
        );
        return check;
    }
    if (reply.pending_approval) {
        // This only warns, so that a handover needn't wait for the operator.
        const auto pending = pending_approval(controller);
        return warn_if(true, "central_accepts", pending.measured, pending.what_to_do);
    }
    check.measured = fmt::format(
        "agent {}, journal {}; central {}{}{}",
        version,
        question.hello.revision,
        printable(reply.central_revision, 60),
        reply.journal_minimum.empty()
            ? ""
            : ", which requires at least journal " + printable(reply.journal_minimum, 60),
        reply.directives.hold ? "; central asks agents to hold their pours: " +
                                    printable(reply.directives.hold_reason)
                              : ""
    );
    return check;
}

Check verdict_of(const wire::Problem& problem) {
    Check check{"central_accepts", Verdict::warn, "", "", ""};
    check.measured = fmt::format(
        "{}: {}. {}",
        printable(problem.code, 64),
        printable(problem.title),
        printable(problem.detail)
    );
    if (problem.new_journal) {
        check.what_to_do = "Start the agent; it gives this copy an id of its own.";
        return check;
    }
    switch (sync::advise(problem)) {
        case sync::Step::upgrade:
            check.verdict = Verdict::fail;
            check.what_to_do =
                "Install a newer tapline-agent or upgrade the journal, as central's message says.";
            break;
        case sync::Step::fork:
            check.verdict = Verdict::fail;
            check.what_to_do = problem_remedy("fork");
            break;
        case sync::Step::hold:
        case sync::Step::retry:
        case sync::Step::resync:
        case sync::Step::split:
            check.what_to_do =
                "This clears by itself, and pours are kept meanwhile. Try again in a minute.";
            break;
        case sync::Step::wait:
            check.verdict = Verdict::fail;
            check.what_to_do = problem.code == "not_yours" || problem.code == "revoked"
                                   ? problem_remedy(problem.code)
                                   : problem_remedy("central_accepts");
            break;
    }
    return check;
}

Check clock_not_compared() {
    return {"clock_offset", Verdict::skip, "central hasn't reported its time", "", ""};
}

Check compare_clocks(MonoTime sent_at, const wire::HelloReply& reply) {
    const auto central =
        journal::measure_clock(sent_at, system_clock().now_mono(), reply.server_utc_ms);
    if (!central) {
        return clock_not_compared();
    }
    const auto ahead_ms = journal::wrong_clock_ms(*central, journal::read_clocks(system_clock()));
    return check_clock_offset(ahead_ms);
}

void ask_versions(
    const service::Settings& settings,
    const std::string& journal,
    NewJournal unknown,
    const Tell& tell
) {
    const auto shown = shown_by(settings, journal);
    auto as = settings;
    as.name = shown.name.empty() ? settings.name : shown.name;
    Way way(as);  // reads the key while it may; then this becomes the journal's owner
    Check check{
        "central_accepts", Verdict::skip, "not checked before the agent's first start", "", ""};
    Check clock = clock_not_compared();
    if (unknown == NewJournal::not_asked && would_introduce(way, shown, journal)) {
        tell(check);
        tell(clock);
        return;
    }
    for (int i = 0; i < max_hellos; ++i) {
        auto question = compose(journal, shown);
        question.hello.heartbeat_s = settings.idle_heartbeat.count();
        if (unknown == NewJournal::not_asked) {
            question.hello.capabilities.emplace_back(wire::dry_run_capability);
        }
        const MonoTime sent_at = system_clock().now_mono();
        const auto answer = way.hello(question.hello);
        if (answer) {
            check = verdict_of(*answer, question, way.name());
            clock = compare_clocks(sent_at, *answer);
            break;
        }
        const auto& problem = answer.error();
        // If the agent delivered a newer pour first, central is ahead of our hello without a fork.
        if (problem.code == "fork" &&
            compose(journal, shown).hello.max_seq > question.hello.max_seq) {
            check = warn_if(
                true,
                "central_accepts",
                "not compared with central's record, because the tap poured during each attempt",
                "Try again in a quiet moment."
            );
            continue;
        }
        check = verdict_of(problem);
        if (problem.code == "not_yours" && !problem.new_journal && !way.has_certificate()) {
            check.what_to_do = fmt::format(
                "The check used the name {}. If `run` uses another name, give the same --name.",
                as.name
            );
        }
        if (i > 0) {
            break;
        }
    }
    tell(check);
    tell(clock);
}

}  // namespace

Group central_group(const service::Settings& settings) {
    Group group;
    group.ids = {"central_reachable"};
    group.limit = group_limit;
    group.late = Verdict::fail;
    group.late_advice = problem_remedy("central_reachable");
    group.look = [settings](const Tell& tell) { ask_ready(settings, tell); };
    return group;
}

Group versions_group(
    const service::Settings& settings, const std::string& journal, NewJournal unknown
) {
    Group group;
    group.ids = {"central_accepts", "clock_offset"};
    group.subject = journal;
    group.limit = group_limit;
    group.needs = {"central_reachable", "journal_adopted"};
    group.late = Verdict::warn;
    group.late_advice = problem_remedy("central_reachable");
    group.look = [settings, journal, unknown](const Tell& tell) {
        ask_versions(settings, journal, unknown, tell);
    };
    return group;
}

void send_findings(const service::Settings& settings, const Troubles& troubles) {
    wire::Findings findings;
    findings.complete = troubles.is_complete;
    for (const Check& check : troubles.problems) {
        const std::string severity(severity_name(severity_of(check)));
        findings.all.push_back({check.id, check.subject, check.measured, check.what_to_do, severity}
        );
    }
    std::optional<Way> way;
    if (settings.central.empty() || !way.emplace(settings).can_show_itself()) {
        throw Error(
            ErrorKind::usage,
            "not_enrolled",
            "this machine lacks central's address or a certificate, so nothing was sent",
            "run this as root; on a new machine, run `sudo tapline-agent enroll "
            "https://CENTRAL:PORT` first"
        );
    }
    const http::Response answer = way->findings(findings);
    if (answer.status != 200 || !wire::decode_findings_reply(answer.body)) {
        throw Error(
            ErrorKind::unreachable,
            "not_stored",
            "central didn't store the findings" +
                (answer.status == 200 ? "" : ": " + printable(words_of(answer.body), 400)),
            answer.status == 503
                ? "try again in a minute. If it lasts, `tapline-central status` says why"
                : "check that central knows this device; pours are not affected"
        );
    }
}

}  // namespace tapline::doctor
