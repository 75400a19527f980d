#include <algorithm>

#include <fmt/format.h>

#include "central/ops/change/kinds/change_kind.hpp"
#include "central/ops/change/kinds/phase_watch.hpp"
#include "central/ops/change/kinds/phases.hpp"
#include "central/ops/plan/reporter.hpp"
#include "central/schema/rekey/rollback.hpp"
#include "central/schema/rekey/status.hpp"
#include "common/counted.hpp"

namespace tapline::change {

namespace {

/// The downgrade of a conversion's fill leaves the new keys and the maps as they are.
void leave_out_new_keys(
    pg::Session& session, const rekey::Conversion& conversion, backup::TableSums& sums
) {
    constexpr std::string_view sum_sql =
        "SELECT sum(hashtextextended((to_jsonb(t.*) - $1::text[])::text, 0)) FROM {} t";
    std::erase_if(sums, [&](const auto& table) {
        return table.first.starts_with(conversion.schema() + ".");
    });
    for (const rekey::Member& member : conversion.members) {
        const std::string added = pg::array_literal(member.new_columns(), rekey::bare);
        sums[member.name].hash = session.text(fmt::format(sum_sql, member.name), added);
    }
}

std::vector<std::string> preview_conversion(pg::Session& session, const Plan& plan) {
    const rekey::Conversion conversion = rekey::position_of(session).conversion;
    const bool drops_maps =
        std::ranges::count(plan.steps, conversion.steps().front(), &PlannedStep::id) > 0;
    const std::int64_t keys = drops_maps ? rekey::chosen_keys(session, conversion) : 0;
    if (keys == 0) {
        return {};
    }
    report_lines(fmt::format(
        "  {}: {} that programs chose would be lost; their rows stay\n",
        conversion.schema(),
        counted(keys, "uuid")
    ));
    return {conversion.schema()};
}

class KeyConversion final : public ChangeKind {
    [[nodiscard]] backup::TableSums rehearsal_sums(const pg::ConnectOptions& copy) const override {
        pg::Session session(copy);
        const auto position = rekey::find_position(session);
        const pg::Transaction snapshot(
            session, "SET TRANSACTION ISOLATION LEVEL REPEATABLE READ READ ONLY"
        );
        backup::TableSums sums = read_bar_sums(session);
        if (position && !position->has_done(rekey::Stage::fill)) {
            leave_out_new_keys(session, position->conversion, sums);
        }
        return sums;
    }

    [[nodiscard]] std::unique_ptr<RunMonitor>
    monitor(const ChangeContext& context, Record& record, ChangeWatch& /*watch*/) const override {
        return std::make_unique<PhaseWatch>(context, record);
    }

    [[nodiscard]] std::vector<std::string> preview_downgrade(
        const ChangeContext& context, const DowngradeRequest& request
    ) const override {
        pg::Session session(context.connect);
        auto names = preview_conversion(session, request.change.planned());
        std::erase_if(names, [&](const auto& name) {
            return std::ranges::contains(request.lose, name);
        });
        return names;
    }

    void downgrade(const ChangeContext& context, const DowngradeRequest& request) const override {
        roll_back_conversion(context, request.change, request.lose);
    }
};

}  // namespace

const ChangeKind& key_conversion() {
    static const KeyConversion kind;
    return kind;
}

}  // namespace tapline::change
