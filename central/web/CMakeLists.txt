tapline_library(tapline_page SMALL
    SOURCES charge_pages.cpp pages.cpp service.cpp takings_page.cpp data/alerts.cpp data/changes.cpp data/exports.cpp
        data/people.cpp data/read_dashboard.cpp data/read_devices.cpp data/read_kegs.cpp data/read_quarantine.cpp
        data/read_two_days.cpp forms/actions.cpp forms/auth_middleware.cpp forms/change_actions.cpp
        forms/charge_actions.cpp forms/form_action.cpp forms/keg_action.cpp forms/passwords.cpp forms/quarantine_actions.cpp
        forms/read_labels.cpp text/base_path.cpp text/html.cpp text/i18n.cpp text/local_csv.cpp text/qr_code.cpp text/search_input.cpp
        text/web.cpp views/labels.cpp views/takings_chart.cpp views/view.cpp views/view_changes.cpp
        views/view_charge.cpp views/view_dashboard.cpp views/view_devices.cpp views/view_gap.cpp
        views/view_headlines.cpp views/view_kegs.cpp views/view_people.cpp views/view_problems.cpp
        views/view_quarantine.cpp views/view_rollout.cpp views/view_search.cpp views/view_takings.cpp
        forms/fleet_actions.cpp views/device_forms.cpp
        views/view_audit.cpp views/view_lost.cpp data/read_tap_volumes.cpp views/view_taps.cpp
        views/decision_remarks.cpp
    LINK tapline_actions tapline_gateway tapline_change tapline_pours tapline_settle tapline_fleet tapline_hold tapline_access
        tapline_health tapline_rollout PkgConfig::SODIUM PkgConfig::QRENCODE)
tapline_embed_sql(tapline_page tapline::page::embedded_words ${CMAKE_CURRENT_SOURCE_DIR}/i18n txt)
tapline_embed_sql(tapline_page tapline::page::embedded_style ${CMAKE_CURRENT_SOURCE_DIR}/style css)
