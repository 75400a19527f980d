tapline_library(tapline_backup SMALL
    SOURCES archive.cpp bundle.cpp collect.cpp dump_script.cpp manifest.cpp offsite.cpp properties.cpp recovery_key.cpp
        dump_contents.cpp restore.cpp restore_needs.cpp restore_roles.cpp store.cpp sums.cpp take.cpp trial_server.cpp work.cpp
        copy_command.cpp stepwise_restore.cpp
    LINK tapline_decisions tapline_catalog tapline_fleet tapline_central_revision nlohmann_json::nlohmann_json PkgConfig::SODIUM)
