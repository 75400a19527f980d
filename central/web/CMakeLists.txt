tapline_library(tapline_page SMALL
    SOURCES base_path.cpp change_actions.cpp html.cpp passwords.cpp read_kegs.cpp read_two_days.cpp takings_chart.cpp
        takings_page.cpp view_headlines.cpp view_kegs.cpp view_problems.cpp view_takings.cpp web.cpp i18n.cpp alerts.cpp
        exports.cpp qr_code.cpp view.cpp view_dashboard.cpp view_devices.cpp view_quarantine.cpp view_changes.cpp
        view_people.cpp read_dashboard.cpp read_devices.cpp read_quarantine.cpp people.cpp changes.cpp
        auth_middleware.cpp pages.cpp quarantine_actions.cpp actions.cpp service.cpp labels.cpp read_labels.cpp
        search_input.cpp charge_pages.cpp view_search.cpp view_charge.cpp view_gap.cpp view_rollout.cpp form_action.cpp
        charge_actions.cpp
    LINK tapline_gateway tapline_change tapline_pours tapline_settle tapline_fleet tapline_hold tapline_access
        tapline_health tapline_rollout PkgConfig::SODIUM PkgConfig::QRENCODE)
tapline_embed_sql(tapline_page tapline::page::embedded_words ${CMAKE_CURRENT_SOURCE_DIR}/i18n txt)
tapline_embed_sql(tapline_page tapline::page::embedded_style ${CMAKE_CURRENT_SOURCE_DIR}/style css)
