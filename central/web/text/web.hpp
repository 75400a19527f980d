// What browsers send: queries, forms and cookies. Pure.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "common/net/url.hpp"

namespace tapline::page {

inline constexpr std::size_t max_fields = 16;

/// A query or the body of a form (application/x-www-form-urlencoded).
class Fields {
  public:
    Fields() = default;
    /// Error{usage, "bad_form"}: too many fields, one twice, or one that isn't text.
    explicit Fields(std::string_view encoded);

    [[nodiscard]] bool has(const std::string& name) const { return values_.contains(name); }

    [[nodiscard]] const auto& all() const noexcept { return values_; }

    /// Empty if it is absent.
    [[nodiscard]] std::string text(const std::string& name) const;
    /// Without the white space around it, which a phone's keyboard adds.
    [[nodiscard]] std::string trimmed(const std::string& name) const;
    /// nullopt: absent or blank. Error{usage, "bad_number"} unless it is between 0 and `most`.
    [[nodiscard]] std::optional<std::int64_t> number(
        const std::string& name, std::int64_t most = INT64_MAX
    ) const;
    /// The same fields as "?a=1&b=2", with this one set, or left out if `value` is empty.
    [[nodiscard]] std::string query_with(const std::string& name, const std::string& value) const;

  private:
    std::map<std::string, std::string> values_;
};

/// name: of the field, for the message. Error{usage, "bad_number"}.
[[nodiscard]] std::int64_t whole_number(
    std::string_view name, std::string_view digits, std::int64_t least, std::int64_t most
);

/// header: the value of Cookie. Empty if there is no such cookie.
[[nodiscard]] std::string cookie_in(std::string_view header, std::string_view name);

/// Whether a browser that is sent there stays on this site.
[[nodiscard]] bool is_local_target(std::string_view target);

/// host: the value of Host. Any other name may be a foreign site's that resolves to the loopback.
[[nodiscard]] bool is_loopback_host(std::string_view host);

/// Removes the text up to the first separator, and returns it without surrounding white space.
[[nodiscard]] std::string_view take_until(std::string_view& text, char separator);

}  // namespace tapline::page
