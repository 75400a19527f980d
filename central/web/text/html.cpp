#include "central/web/text/html.hpp"

#include <algorithm>

#include "common/error.hpp"
#include "common/pour.hpp"

namespace tapline::page {

namespace {

constexpr std::string_view replacement = "\xEF\xBF\xBD";

/// U+202A to U+202E and U+2066 to U+2069 could make SQL or an amount read as something else.
bool turns_direction(std::string_view character) {
    return (character >= "\xE2\x80\xAA" && character <= "\xE2\x80\xAE") ||
           (character >= "\xE2\x81\xA6" && character <= "\xE2\x81\xA9");
}

}  // namespace

Html::Html(std::string_view text) {
    const bool utf8 = is_valid_utf8(text);
    for (std::size_t at = 0; at < text.size(); ++at) {
        const char c = text[at];
        const auto byte = static_cast<unsigned char>(c);
        const bool control = byte < 0x20 && c != '\n' && c != '\r' && c != '\t';
        if (c == '<' || c == '>' || c == '&' || c == '"' || c == '\'') {
            markup_ += "&#" + std::to_string(byte) + ';';
        } else if (control || (byte >= 0x80 && !utf8)) {
            markup_ += replacement;
        } else if (byte == 0xE2 && turns_direction(text.substr(at, 3))) {
            markup_ += replacement;
            at += 2;
        } else {
            markup_ += c;
        }
    }
}

Html Html::filled(std::initializer_list<Html> parts) const {
    Html whole;
    std::size_t next = 0;
    std::size_t from = 0;
    for (auto at = markup_.find('{'); at != std::string::npos; at = markup_.find('{', from)) {
        const bool numbered = markup_[at + 1] != '}';
        const auto index = numbered ? static_cast<std::size_t>(markup_[at + 1] - '0') : next++;
        if (index >= parts.size()) {
            // No TAPLINE_CHECK: a mistake in a page must not stop settling.
            throw Error(
                ErrorKind::bug,
                "page_text",
                "a page placeholder has no value: " + markup_,
                "report it"
            );
        }
        whole.markup_.append(markup_, from, at - from);
        whole += parts.begin()[index];
        from = at + (numbered ? 3 : 2);
    }
    whole.markup_.append(markup_, from);
    return whole;
}

std::string Html::plain_text() const {
    std::string text;
    for (std::size_t at = 0; at < markup_.size(); ++at) {
        if (markup_[at] == '<') {
            at = std::min(markup_.find('>', at), markup_.size());
        } else if (markup_.compare(at, 2, "&#") == 0) {
            text += static_cast<char>(std::stoi(markup_.substr(at + 2, 2)));
            at += 4;
        } else {
            text += markup_[at];
        }
    }
    return text;
}

Html html(Literal pattern, std::initializer_list<Html> parts) {
    Html tags;
    tags.markup_ = pattern.text;
    return tags.filled(parts);
}

void Html::set_input(std::string_view name, std::string_view value) {
    // Text can't contain this, because it is escaped.
    const std::string tag = html("<input name='{}' ", {name}).markup_;
    const std::size_t start = markup_.find(tag);
    if (start == std::string::npos) {
        return;
    }
    const std::string_view rest = std::string_view(markup_).substr(start + tag.size());
    constexpr std::string_view preset = "value='";
    const std::size_t replaced = rest.starts_with(preset) ? rest.find('\'', preset.size()) + 1 : 0;
    const Html attribute =
        rest.starts_with("type='checkbox'") ? html("checked ") : html("value='{}' ", {value});
    markup_.replace(start + tag.size(), replaced, attribute.markup_);
}

}  // namespace tapline::page
