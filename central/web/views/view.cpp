#include "central/web/views/view.hpp"

#include <algorithm>
#include <map>

#include "central/web/text/local_csv.hpp"
#include "common/parse_integer.hpp"
#include "common/strings.hpp"

namespace tapline::page {

namespace {

std::string_view tab_of(std::string_view path) {
    static const std::map<std::string_view, std::string_view> tabs{
        {"/bars", "/"},
        {"/charge", "/pours"},
        {"/device", "/devices"},
        {"/enrol", "/devices"},
        {"/approve", "/devices"},
        {"/pour", "/quarantine"},
        {"/change", "/changes"}};
    return tabs.contains(path) ? tabs.at(path) : path;
}

Html navigation(const View& view) {
    Html links;
    for (const std::string name :
         {"morning",
          "takings",
          "search",
          "kegs",
          "devices",
          "quarantine",
          "rollout",
          "changes",
          "record"}) {
        const std::string path = name == "morning" ? "/" : name == "search" ? "/pours" : "/" + name;
        // The answer to a form keeps the default path, and has no time of reading.
        const bool current = tab_of(view.path) == path && view.now.known();
        if ((name != "record" || view.may(Role::approve)) &&
            (current || !view.empty_tabs.contains(path))) {
            links += html(
                "<a href='{}' aria-current='{}'>{}</a>",
                {path, current ? "page" : "false", view.translate("part." + name)}
            );
        }
    }
    return html("<nav>{}</nav>", {links});
}

Html footer(const View& view) {
    Html parts;
    for (const Translations& words : all_languages()) {
        parts += html(
            "<a lang='{}' href='{}'>{}</a>",
            {words.language(),
             view.here_with("lang", std::string(words.language())),
             words("language")}
        );
    }
    if (view.account) {
        parts += html(
            "<span>{} ({})</span>",
            {view.account->name, view.translate("account." + to_string(view.account->role))}
        );
        parts += view.by_proxy ? Html()
                               : link_to("/password", view.translate("password.change")) +
                                     form(view, "/logout", {}, view.translate("login.out"));
    }
    return html("<footer>{}</footer>", {parts});
}

Html freshness(const View& view, bool refreshes) {
    if (!view.now.known()) {
        return {};
    }
    Html line = view.translate("frame.as_of", {time_of(view.now), view.zone});
    if (refreshes) {
        const bool still = view.query.has("still");
        line += html(
            " <a class='screen' href='{}'>{}</a>",
            {view.here_with("still", still ? "" : "1"),
             view.translate(still ? "frame.refresh" : "frame.still")}
        );
    }
    return note(line);
}

}  // namespace

std::string document(const View& view, const Page& page) {
    return html(
               "<!doctype html><html lang='{0}'><head><meta charset='utf-8'><title>{1} · "
               "tapline</title>"
               "<meta name='viewport' content='width=device-width, initial-scale=1'>"
               "<link rel='icon' href='/icon.svg'><link rel='stylesheet' "
               "href='/page.css'></head><body>"
               "<header><b>tapline</b>{2}</header>"
               "<main><div class='title'><h1>{1}</h1>{3}</div>{4}</main>{5}</body></html>\n",
               {view.translate.language(),
                page.title,
                view.admitted ? navigation(view) : Html(),
                freshness(view, page.refreshes),
                (view.refused ? view.refused->error : Html()) + page.body,
                footer(view)}
    )
        .markup();
}

Table::Table(const View& view, std::initializer_list<std::string_view> headings) : view_(view) {
    for (std::string_view key : headings) {
        is_shown_.push_back(!take_prefix(key, "$") || view.charges());
        const bool numbers = take_prefix(key, "#");
        if (is_shown_.back()) {
            columns_.emplace_back(view.translate(key), numbers ? html(" class='number'") : Html());
        }
    }
}

void Table::add(std::initializer_list<Html> cells) {
    Html row;
    std::size_t column = 0;
    std::size_t given = 0;
    for (const Html& cell : cells) {
        if (!is_shown_.at(given++)) {
            continue;
        }
        const auto& [heading, kind] = columns_.at(column++);
        row += html("<td data-label='{}'{}><div>{}</div></td>", {heading, kind, cell});
    }
    rows_ += html("<tr>{}</tr>", {row});
}

Html Table::whole(std::string_view strip_error_detail) const {
    if (rows_.empty()) {
        return paragraph(view_.translate(strip_error_detail));
    }
    Html head;
    for (const auto& [heading, kind] : columns_) {
        head += html("<th scope='col'{}>{}</th>", {kind, heading});
    }
    return html("<table><thead><tr>{}</tr></thead><tbody>{}</tbody></table>", {head, rows_});
}

Html csv_link(const View& view, const std::string& address, std::string_view label) {
    const char* separator = address.find('?') == std::string::npos ? "?" : "&";
    const bool has_comma = view.translate.texts().at("decimal_mark") == ",";
    return link_to(
        has_comma ? address + separator + "decimal=comma" : address, view.translate(label)
    );
}

std::string local_csv(const View& view, const std::string& csv) {
    return view.query.text("decimal") == "comma" ? with_decimal_commas(csv) : csv;
}

Html person_name(std::string_view who) {
    constexpr std::string_view mark = "@page";
    return who.ends_with(mark) ? who.substr(0, who.size() - mark.size()) : who;
}

Html reason_text(const View& view, const std::string& reason) {
    return view.account && !view.may(Role::settle) ? "…" : reason;
}

Html written_volume(const View& view, const std::string& volume_ml) {
    const auto ml = parse_integer<std::int32_t>(volume_ml);
    return ml ? view.translate.serving(*ml) : Html(volume_ml);
}

Html paragraph(const Html& text) {
    return html("<p>{}</p>", {text});
}

Html note(const Html& text) {
    return html("<p class='note'>{}</p>", {text});
}

Html warning(const Html& text) {
    return html("<strong>{}</strong>", {text});
}

Html link_to(const std::string& address, const Html& text) {
    return html("<a href='{}'>{}</a>", {address, text});
}

Html device_link(const std::string& name) {
    return link_to("/device?name=" + url_encoded(name), name);
}

Html section(const View& view, const std::string& name, const Html& body) {
    return html(
        "<section id='{}'><h2>{}</h2>{}</section>", {name, view.translate("part." + name), body}
    );
}

bool is_disclosed(const View& view, const std::string& id) {
    return std::ranges::contains(split_at(view.query.text("open"), '.'), id);
}

Html disclosure(const View& view, const std::string& id, const Html& summary, const Html& body) {
    std::vector<std::string> open = split_at(view.query.text("open"), '.');
    std::erase(open, "");
    const bool is_open = std::erase(open, id) > 0;
    if (!is_open) {
        open.push_back(id);
    }
    return html(
        "<p class='expander' id='open-{0}'><a aria-expanded='{1}' href='{2}#open-{0}'>{3}</a></p>"
        "<div{4}>{5}</div>",
        {id,
         is_open ? "true" : "false",
         view.here_with("open", joined(open, ".")),
         summary,
         is_open ? "" : " hidden",
         body}
    );
}

Html fact(const Html& name, const Html& value) {
    return html("<dt>{}</dt><dd>{}</dd>", {name, value});
}

Html verbatim(const std::string& text) {
    return text.empty() ? Html() : html("<pre lang='en'>{}</pre>", {text});
}

Html bar_name(const View& view, const std::string& name) {
    return link_to(
        "/devices?bar=" + url_encoded(name),
        name.empty() ? view.translate("bars.unnamed") : Html(name)
    );
}

Html time_of(When when) {
    return when.known() ? html("<time>{}</time>", {when.local()}) : Html("–");
}

Html time_ago(const View& view, When when) {
    return when.known() ? view.translate(
                              "time.ago",
                              {time_of(when), view.translate.duration(view.now.utc_s - when.utc_s)}
                          )
                        : view.translate("time.never");
}

Html keep_time(const View& view, const KeepTimes& keeps, const std::string& device) {
    const auto found = keeps.find(device);
    if (found == keeps.end()) {
        return view.translate("time.unknown");
    }
    return found->second > 365 * day_s ? view.translate("time.over_a_year")
                                       : view.translate.duration(found->second);
}

Html code_text(const View& view, const std::string& part, const std::string& code) {
    const std::string family =
        code.ends_with("_out_of_bounds") ? "bounds" : code.substr(0, code.find('_'));
    const std::string prefix = part + ".";
    for (const std::string& key : {prefix + code, prefix + family}) {
        if (view.translate.has(key)) {
            return view.translate(key);
        }
    }
    return view.translate(part + ".other");
}

Html form(const View& view, const std::string& action, const Html& fields, const Html& button) {
    Html content = fields;
    if (view.refused && view.refused->action == action) {
        for (const auto& [name, value] : view.refused->fields.all()) {
            content.set_input(name, value);
        }
        content = html(
            "<div class='refusal' tabindex='-1' autofocus>{}</div>{}",
            {view.refused->error, content}
        );
        view.refused.reset();
    }
    return html(
        "<form method='post' action='{}'>{}{}<button>{}</button></form>",
        {action, hidden("token", view.form_token), content, button}
    );
}

Html open_if_refused(const View& view, const std::string& action) {
    return view.refused && view.refused->action == action ? " open" : "";
}

Html hidden(const char* name, const Html& value) {
    return html("<input type='hidden' name='{}' value='{}'>", {name, value});
}

Html input(const Html& label, const char* name, Literal attributes) {
    return html("<label>{}<input name='{}' {}></label>", {label, name, html(attributes)});
}

Html needs_role(const View& view, Role role) {
    return note(view.translate("frame.needs_role", {to_string(role)}));
}

Slice slice_of(const View& view, std::size_t rows) {
    Slice slice;
    const auto wanted = static_cast<std::size_t>(view.query.number("from").value_or(0));
    // The list may have become shorter since the link was made.
    slice.begin = wanted < rows ? wanted : 0;
    slice.end = std::min(rows, slice.begin + rows_per_page);
    if (slice.end - slice.begin == rows) {
        return slice;
    }
    Html line = view.translate(
        "list.part",
        {std::to_string(slice.begin + 1), std::to_string(slice.end), std::to_string(rows)}
    );
    if (slice.begin > 0) {
        const std::size_t before = slice.begin - std::min(slice.begin, rows_per_page);
        line +=
            " · " +
            link_to(view.here_with("from", std::to_string(before)), view.translate("list.before"));
    }
    if (slice.end < rows) {
        line +=
            " · " +
            link_to(view.here_with("from", std::to_string(slice.end)), view.translate("list.next"));
    }
    slice.links = paragraph(line);
    return slice;
}

}  // namespace tapline::page
