// The psql scripts that apply lost rows again. They lie beside the record, which can't be edited
// and so must never hold guests' data.
#pragma once

#include <map>
#include <set>
#include <string>
#include <vector>

#include "central/ops/plan/record.hpp"
#include "central/ops/rollback/lost_rows.hpp"

namespace tapline::change {

class LostFiles {
  public:
    /// Of the rollback that the record has just begun. Removes the scripts of a refused attempt.
    explicit LostFiles(const Record& record);

    /// Durable when it returns. It replaces what was saved under that key. added: the rollback
    /// drops the table or column, so these rows go into a script of their own.
    void save(const std::string& key, const LostRows& rows, bool added);

  private:
    [[nodiscard]] std::string path(bool added) const;

    std::string stem_;
    std::map<bool, std::map<std::string, LostRows>> saved_;
};

/// Every script of this change that is still there.
[[nodiscard]] std::vector<std::string> lost_files_of(const Record& record);

/// The other changes of its directory whose scripts are still there.
[[nodiscard]] std::set<std::string> others_with_lost_files(const Record& record);

}  // namespace tapline::change
