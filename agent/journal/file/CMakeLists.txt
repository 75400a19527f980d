tapline_library(tapline_journal_file
    SOURCES backup.cpp checkpoint.cpp write_deferral.cpp database.cpp disk_use.cpp file_facts.cpp file_key.cpp
        file_lock.cpp damaged_files.cpp lock_holder.cpp modes.cpp mount.cpp opened_files.cpp overwrite.cpp
        integrity.cpp text_watch.cpp unlocked_vfs.cpp unparsed_schema.cpp
        new_file.cpp proc.cpp schema_queries.cpp
        owner.cpp probe.cpp reserve.cpp restored.cpp split_file_detector.cpp stable_copy.cpp wal_file.cpp wal_mode.cpp
    LINK tapline_common SQLiteCpp SQLite3::SQLite3)
