#include "central/schema/lint/statement.hpp"

#include <algorithm>

namespace tapline::lint {

void Statement::find(
    Hazard hazard,
    std::string object,
    std::string message,
    std::string safe_way,
    std::optional<Severity> severity
) {
    drafts.push_back({hazard, std::move(object), std::move(message), std::move(safe_way), severity}
    );
}

void Statement::add_row_loss(
    const std::string& table, std::string message, std::optional<Severity> severity
) {
    drafts.push_back({Hazard::data_loss, "table " + table, std::move(message), {}, severity, table}
    );
}

void Statement::refuse_in_transaction(const std::string& object, std::string_view what) {
    if (transaction.open) {
        find(
            Hazard::not_allowed_in_transaction,
            object,
            std::string(what) + " can't run in a transaction"
        );
    }
}

Column* Statement::known_column(const std::string& table, const std::string& name) {
    Relation* const relation = catalog.relation(table);
    if (relation != nullptr && relation->from_query && relation->column(name) == nullptr) {
        relation->columns.push_back({.name = name, .type = {}});
    }
    return relation == nullptr ? nullptr : relation->column(name);
}

void Statement::lock(const std::string& table, Lock lock, bool linked) {
    if (catalog.existing(table)) {
        locks.push_back({table, lock, linked});
    }
}

void Statement::lock_view(const std::string& view, Lock lock) {
    if (catalog.existing(view)) {
        locks.push_back({view, lock, false, false});
    }
}

bool Statement::made_again(const std::string& object) const {
    return made_later != nullptr && made_later->contains(object);
}

bool Statement::goes_away(const std::string& object) const {
    return !catalog.fresh_objects.contains(object) && !made_again(object);
}

bool Statement::has(Hazard hazard) const {
    return std::ranges::find(drafts, hazard, &Draft::hazard) != drafts.end();
}

Lock Statement::strongest() const noexcept {
    Lock result = Lock::none;
    for (const TableLock& each : locks) {
        result = std::max(result, each.lock);
    }
    return result;
}

}  // namespace tapline::lint
