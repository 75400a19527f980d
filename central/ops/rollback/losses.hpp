// Lists the data that a rollback would lose, and refuses until the operator accepts each loss.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "central/ops/plan/plan_validation.hpp"
#include "central/ops/rollback/carry.hpp"
#include "central/ops/rollback/lost_decisions.hpp"
#include "central/ops/rollback/lost_files.hpp"

namespace tapline::change {

/// Each look throws Error{refused, "would_be_lost"} for what isn't in `signed_off`, and writes into
/// the record what it found.
class Losses {
  public:
    /// A preview only prints and collects the losses. It doesn't lock, save, record or refuse.
    enum class Mode { enforce, preview };

    Losses(
        const Change& change,
        Record& record,
        const std::vector<std::string>& signed_off,
        Mode mode = Mode::enforce
    )
        : change_(change), record_(record), signed_off_(signed_off), mode_(mode) {
        if (mode == Mode::enforce) {
            files_.emplace(record);
        }
        if (!change_.left.is_null()) {
            left_ = change_.left.get<Fingerprint>();
        }
        if (!change_.began.is_null()) {
            began_ = change_.began.get<Fingerprint>();
        }
    }

    /// In the transaction of a step that is taken down: nobody else writes until it has ended. Of
    /// what the change added, everything that wasn't in there when the taps came back.
    void check_before_step(pg::Session& session);

    /// A rollback that was killed between two steps left rows that only it can know (note_step).
    /// heads: of the database now, as backup::heads_of has them.
    void resume_from(const std::string& heads);

    /// Before that transaction commits, and after the look.
    void note_step(pg::Session& session, const std::string& step);

    /// The same for a trial of all steps (try_downgrade), which is judged by where it ends.
    void note_trial(pg::Session& session, const std::string& step);
    void evaluate_trial(pg::Session& session, bool whole);

    /// Before that transaction commits. A downgrade is proven for the rows that the rehearsal had:
    /// a later name that the old column is too short for would be cut.
    void check_after_step(pg::Session& session, const std::string& step);

    /// Whatever the restored copy lacks and neither taps nor the change's own steps wrote. reasons:
    /// why, by table, where that is known.
    void check_restored(
        pg::Session& failed, pg::Session& copy, const std::map<std::string, std::string>& reasons
    );

    /// A restored copy lacks the excluded objects. Even a preview refuses unless each is named.
    void check_excluded(const std::set<std::string>& names) const;

    /// The names that a preview has found and `signed_off` doesn't cover.
    [[nodiscard]] const std::vector<std::string>& unaccepted() const { return unaccepted_; }

    [[nodiscard]] const std::set<std::string>& shown() const { return shown_; }

    /// Takes shown() of a preview. Those rows are printed again only if they have changed.
    void skip_printing(std::set<std::string> shown) { previewed_ = std::move(shown); }

  private:
    struct Loss {
        std::string name;
        std::string remark{};
        std::optional<LostRows> rows{};
    };

    static void add_lost_records(pg::Session& failed, pg::Session& copy, std::vector<Loss>& all);
    void add_lost_requirement(pg::Session& failed, std::vector<Loss>& all) const;
    void add_lost_decisions(const std::vector<LostDecisions>& decisions, std::vector<Loss>& all);
    [[nodiscard]] std::string flag_to_accept(const Loss& loss, const std::string& token) const;
    void add_unrestored_tables(std::vector<Loss>& lost) const;
    [[nodiscard]] std::set<std::string> added_by_later_changes() const;
    void collect(const Loss& loss, bool is_accepted);
    void refuse(const std::vector<Loss>& lost);
    [[nodiscard]] std::string others_since(const std::string& name) const;
    [[nodiscard]] LostRows dropped(
        pg::Session& session, const std::string& name, const Fingerprint& now
    ) const;
    void show(const Loss& loss);
    [[nodiscard]] RowsAtRisk at_risk(const std::string& name) const;
    [[nodiscard]] bool is_newer(const std::string& name, const std::string& sum, bool same) const;
    [[nodiscard]] Fingerprint newer_now(pg::Session& session) const;
    [[nodiscard]] bool reverts_only_the_change(const std::string& name, const std::string& sum)
        const;
    [[nodiscard]] std::vector<Loss> cut(
        pg::Session& session, const Fingerprint& now, const std::string& step
    ) const;

    const Change& change_;
    Record& record_;
    const std::vector<std::string>& signed_off_;
    Mode mode_;
    std::vector<std::string> unaccepted_;
    std::set<std::string> previewed_;
    std::set<std::string> narrowed_;      ///< tables that lack a column of before the change
    std::set<std::string> deleted_from_;  ///< by a downgrade
    std::set<std::string> untouched_;     ///< by others, since the change began
    std::set<std::string> reported_;
    std::map<std::string, RowsAtRisk> before_step_;  ///< of newer_
    std::set<std::string> shown_;
    std::optional<LostFiles> files_;
    bool checked_ = false;
    std::map<std::string, Fingerprint> tried_;  ///< after each step of the trial
    std::string last_tried_;
    int steps_down_ = 0;
    Fingerprint began_;  ///< before the first step
    Fingerprint left_;   ///< what was in there when nobody but the change had written
    std::set<std::string> newer_before_;  ///< newer_ of the rollback that was killed
    Fingerprint newer_;  ///< what was written since the run, of what was there before it
};

}  // namespace tapline::change
