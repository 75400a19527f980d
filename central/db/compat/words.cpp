#include "central/db/compat/words.hpp"

#include <utility>

#include <fmt/format.h>

#include "common/error.hpp"
#include "common/log.hpp"
#include "common/wire/make_problem.hpp"

namespace tapline::compat {

namespace {

constexpr const char* kept = "pours are kept until then";

wire::Problem upgrade(const char* code, const char* title, std::string detail) {
    return wire::make_problem(426, code, title, "upgrade", std::move(detail));
}

std::string versions(std::int64_t from, std::int64_t to) {
    return from == to ? fmt::format("{}", from) : fmt::format("{} to {}", from, to);
}

wire::Problem no_common_wire(const Terms& terms) {
    const std::string both = fmt::format(
        "central speaks wire {}, this agent {}",
        versions(terms.window_min, terms.window_max),
        versions(terms.agent_min, terms.agent_max)
    );
    const bool agent_is_older = terms.agent_max < terms.window_min;
    return upgrade(
        "upgrade_required",
        "Central and this agent have no protocol version in common",
        agent_is_older
            ? fmt::format(
                  "{}: install tapline-agent {} or later here; {}", both, terms.window_agent, kept
              )
            : fmt::format(
                  "{}: install a newer tapline-central at the centre and run `tapline-central "
                  "upgrade` there; {}",
                  both,
                  kept
              )
    );
}

}  // namespace

wire::Problem refusal(Verdict verdict, const Terms& terms) {
    const std::string revision = printable(terms.revision, 40);
    switch (verdict) {
        case Verdict::refuse_wire:
            return no_common_wire(terms);
        case Verdict::refuse_too_old:
            return upgrade(
                "journal_too_old",
                "Central no longer settles this journal's revision",
                fmt::format(
                    "the journal is at {}, but central requires {} or later: install tapline-agent "
                    "{} or later here, which upgrades the journal by itself; {}",
                    revision,
                    terms.minimum,
                    terms.minimum_agent,
                    kept
                )
            );
        case Verdict::refuse_too_new:
            return upgrade(
                "journal_too_new",
                "Central doesn't know this journal's revision yet",
                fmt::format(
                    "the journal is at {}, but central settles only up to {}: install a newer "
                    "tapline-central at the centre and run `tapline-central upgrade` there; {}",
                    revision,
                    terms.newest,
                    kept
                )
            );
        case Verdict::serve:
        case Verdict::keep_too_old:
        case Verdict::keep_retired:
            break;
    }
    TAPLINE_CHECK(false);
    return {};
}

Rejection reason_to_keep(Verdict verdict, const Terms& terms) {
    TAPLINE_CHECK(verdict == Verdict::keep_too_old || verdict == Verdict::keep_retired);
    const std::string revision = printable(terms.revision, 40);
    if (verdict == Verdict::keep_retired) {
        return {"retired_controller", "the pour arrived after its controller was retired"};
    }
    return {
        "journal_too_old",
        fmt::format(
            "the pour was written under journal revision {}, but a contract migration requires {} "
            "or later",
            revision,
            terms.minimum
        )};
}

}  // namespace tapline::compat
