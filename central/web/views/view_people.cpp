#include "central/web/views/views.hpp"
#include "common/one_line.hpp"

namespace tapline::page {

Page login_page(const View& view, const std::string& next, const Html& problem) {
    const auto& translate = view.translate;
    const Html fields = hidden("next", next) +
                        input(
                            translate("login.name"),
                            "name",
                            "required autocomplete='username' autocapitalize='none'"
                        ) +
                        input(
                            translate("login.password"),
                            "password",
                            "required type='password' autocomplete='current-password'"
                        );
    return {
        translate("login.in"),
        html(
            "<section>{}{}<p class='note'>{} <code>tapline-central people</code></p></section>",
            {problem, form(view, "/login", fields, translate("login.in")), translate("login.about")}
        )};
}

Html error_text(const View& view, const Error& error) {
    const std::string key = "error." + error.code();
    if (error.code() == "new_bar") {
        const std::string similar = error.what();
        return html(
            "<p role='alert'>{} {} <code id='error' hidden>new_bar</code></p>",
            {similar.empty() ? Html() : warning(view.translate("bar.similar", {similar})),
             view.translate(key)}
        );
    }
    const bool translated = view.translate.has(key);
    const bool refused = error.kind() == ErrorKind::usage || error.kind() == ErrorKind::refused;
    const Html sentence = view.translate(
        translated ? key
        : refused  ? "error.refused"
                   : "error.failed"
    );
    // What PostgreSQL says names hosts and roles, which are nothing for strangers.
    // These two messages name the kegs to choose from, and the table that needs a grant.
    const bool adds_facts =
        error.code() == "keg_uncertain" || error.code() == "insufficient_privilege";
    const Html details = view.admitted && (!translated || adds_facts)
                             ? verbatim(without_row_values(error.what()) + ("\n" + error.hint()))
                             : Html();
    return html(
        "<p role='alert'>{} <code id='error'>{}</code></p>{}",
        {warning(sentence), error.code(), details}
    );
}

}  // namespace tapline::page
