// Markup in which text stays text. A string becomes Html only by being escaped, and tags come only
// from literals of the program, so a view can't forget to escape. Pure.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>

namespace tapline::page {

/// Only a constant converts to it.
struct Literal {
    // NOLINTNEXTLINE(google-explicit-constructor)
    consteval Literal(const char* constant) : text(constant) {}

    std::string_view text;
};

class Html {
  public:
    Html() = default;
    // NOLINTBEGIN(google-explicit-constructor): converting is what escapes
    /// Safe between tags and in quoted attributes. Control characters, overrides of the writing
    /// direction and bytes that aren't UTF-8 become U+FFFD.
    Html(std::string_view text);

    Html(const std::string& text) : Html(std::string_view(text)) {}

    Html(const char* text) : Html(std::string_view(text)) {}

    Html(std::int64_t number) : markup_(std::to_string(number)) {}

    // NOLINTEND(google-explicit-constructor)

    Html& operator+=(const Html& more) {
        markup_ += more.markup_;
        return *this;
    }

    friend Html operator+(Html left, const Html& right) {
        left += right;
        return left;
    }

    /// Replaces each {} by the next part, and {0} to {9} by that part.
    [[nodiscard]] Html filled(std::initializer_list<Html> parts) const;

    /// Fills in the text field of this name, or ticks the box, as input() of view.hpp writes them.
    void set_input(std::string_view name, std::string_view value);

    [[nodiscard]] const std::string& markup() const noexcept { return markup_; }

    /// Without tags and escapes.
    [[nodiscard]] std::string plain_text() const;

    [[nodiscard]] bool empty() const noexcept { return markup_.empty(); }

    friend Html html(Literal pattern, std::initializer_list<Html> parts);

  private:
    std::string markup_;
};

/// html("<a href='{}'>{}</a>", {address, name})
/// Put attributes in single quotes, by which add_base_path() finds the addresses.
[[nodiscard]] Html html(Literal pattern, std::initializer_list<Html> parts = {});

}  // namespace tapline::page
