// A map of named objects in which the work of a statement doesn't grow with the whole schema. Pure.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace tapline::lint {

/// It notes each entry that may be changed, so that it can undo the changes and keep an index of
/// `links_of(name, value)`.
template <typename Value>
class TrackedMap {
  public:
    [[nodiscard]] auto begin() const { return entries_.begin(); }

    [[nodiscard]] auto end() const { return entries_.end(); }

    [[nodiscard]] auto find(std::string_view name) const { return entries_.find(name); }

    [[nodiscard]] bool contains(std::string_view name) const { return entries_.contains(name); }

    [[nodiscard]] const Value& at(const std::string& name) const { return entries_.at(name); }

    /// The result may be changed until the next update_links().
    Value& operator[](const std::string& name) {
        note_change(name);
        return entries_[name];
    }

    /// The same, but nullptr if there is no such entry.
    [[nodiscard]] Value* edit(std::string_view name) {
        return contains(name) ? &(*this)[std::string(name)] : nullptr;
    }

    void erase(const std::string& name) {
        note_change(name);
        entries_.erase(name);
    }

    void rename(const std::string& from, const std::string& to) {
        if (contains(from) && from != to) {
            (*this)[to] = at(from);
            erase(from);
        }
    }

    /// The entries that have or once had this link, and those that are being changed.
    [[nodiscard]] std::set<std::string> maybe_linked(const std::string& link) const {
        std::set<std::string> names = unlinked_;
        if (const auto found = linked_.find(link); found != linked_.end()) {
            names.insert(found->second.begin(), found->second.end());
        }
        std::erase_if(names, [this](const std::string& name) { return !contains(name); });
        return names;
    }

    void update_links() {
        for (const std::string& name : std::exchange(unlinked_, {})) {
            for (const std::string& link : contains(name) ? links_of(name, at(name)) : Names()) {
                linked_[link].insert(name);
            }
        }
    }

    /// The entries that were changed since the last call. Their links must stay as they are.
    [[nodiscard]] std::vector<Value*> take_changed() {
        std::vector<Value*> values;
        for (const std::string& name : std::exchange(changed_, {})) {
            if (contains(name)) {
                values.push_back(&entries_.at(name));
            }
        }
        return values;
    }

    void checkpoint() { undo_.emplace(); }

    void rollback() {
        for (auto& [name, value] : std::exchange(undo_, std::nullopt).value_or(Undo())) {
            if (value) {
                (*this)[name] = std::move(*value);
            } else {
                erase(name);
            }
        }
    }

  private:
    using Names = std::set<std::string>;
    using Undo = std::map<std::string, std::optional<Value>>;

    void note_change(const std::string& name) {
        changed_.insert(name);
        unlinked_.insert(name);
        if (undo_ && !undo_->contains(name)) {
            undo_->emplace(name, contains(name) ? std::optional(at(name)) : std::nullopt);
        }
    }

    std::map<std::string, Value, std::less<>> entries_;
    std::map<std::string, Names> linked_;
    Names unlinked_;
    Names changed_;
    std::optional<Undo> undo_;
};

}  // namespace tapline::lint
