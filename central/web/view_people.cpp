#include "central/web/views.hpp"

namespace tapline::page {

Page login_page(const View& view, const std::string& next, const Html& problem) {
    const auto& say = view.say;
    const Html fields =
        hidden("next", next) +
        input(say("login.name"), "name", "required autocomplete='username' autocapitalize='none'") +
        input(
            say("login.password"),
            "password",
            "required type='password' autocomplete='current-password'"
        );
    return {
        say("login.in"),
        html(
            "<section>{}{}<p class='note'>{} <code>tapline-central people</code></p></section>",
            {problem, form(view, "/login", fields, say("login.in")), say("login.about")}
        )};
}

Page record_page(const View& view, const std::vector<Deed>& deeds) {
    Table table(
        view,
        {"column.time",
         "column.who",
         "column.address",
         "column.action",
         "column.remark",
         "column.outcome"}
    );
    for (const Deed& deed : std::span(deeds).first(std::min(deeds.size(), rows_per_page))) {
        table.add(
            {time_of(when_of(deed.at)),
             deed.who,
             deed.address,
             deed.action,
             deed.detail,
             deed.outcome == "done" || deed.outcome == "previewed"
                 ? view.say("outcome." + deed.outcome)
                 : warning(deed.outcome)}
        );
    }
    Html list = table.whole("list.none");
    if (deeds.size() > rows_per_page) {
        list += paragraph(link_to(
            view.here_with("before", std::to_string(deeds[rows_per_page - 1].id)),
            view.say("list.next")
        ));
    }
    return {view.say("part.record"), html("<section>{}</section>", {list}), true};
}

Html error_text(const View& view, const Error& error) {
    const std::string key = "error." + error.code();
    const bool translated = view.say.has(key);
    const bool refused = error.kind() == ErrorKind::usage || error.kind() == ErrorKind::refused;
    const Html sentence = view.say(translated ? key : refused ? "error.refused" : "error.failed");
    // What PostgreSQL says names hosts and roles, which are nothing for strangers.
    const Html details =
        view.admitted && !translated ? verbatim(error.what() + ("\n" + error.hint())) : Html();
    return html(
        "<p role='alert'>{} <code id='error'>{}</code></p>{}",
        {warning(sentence), error.code(), details}
    );
}

}  // namespace tapline::page
