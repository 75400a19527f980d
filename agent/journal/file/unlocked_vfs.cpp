#include "agent/journal/file/unlocked_vfs.hpp"

#include <algorithm>
#include <cerrno>
#include <string_view>

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#include <sqlite3.h>

namespace tapline::journal {

namespace {

struct UnlockedFile {
    sqlite3_file base;
    int descriptor;  ///< -1 for a missing -wal, which reads as an empty one
};

int descriptor_of(sqlite3_file* file) {
    return reinterpret_cast<UnlockedFile*>(file)->descriptor;
}

int read_unlocked(sqlite3_file* file, void* bytes, int count, sqlite3_int64 offset) {
    const int descriptor = descriptor_of(file);
    const ssize_t got =
        descriptor < 0 ? 0 : ::pread(descriptor, bytes, static_cast<std::size_t>(count), offset);
    if (got < 0) {
        return SQLITE_IOERR_READ;
    }
    std::fill_n(static_cast<char*>(bytes) + got, count - got, '\0');
    return got == count ? SQLITE_OK : SQLITE_IOERR_SHORT_READ;
}

int size_of_unlocked(sqlite3_file* file, sqlite3_int64* size) {
    struct stat status {};

    const bool is_known = descriptor_of(file) < 0 || ::fstat(descriptor_of(file), &status) == 0;
    *size = status.st_size;
    return is_known ? SQLITE_OK : SQLITE_IOERR_FSTAT;
}

int close_unlocked(sqlite3_file* file) {
    if (descriptor_of(file) >= 0) {
        ::close(descriptor_of(file));
    }
    return SQLITE_OK;
}

sqlite3_io_methods unlocked_methods() {
    sqlite3_io_methods methods{};
    methods.iVersion = 1;
    methods.xClose = close_unlocked;
    methods.xRead = read_unlocked;
    methods.xFileSize = size_of_unlocked;
    methods.xWrite = [](sqlite3_file*, const void*, int, sqlite3_int64) { return SQLITE_READONLY; };
    methods.xTruncate = [](sqlite3_file*, sqlite3_int64) { return SQLITE_READONLY; };
    methods.xSync = methods.xLock = methods.xUnlock = [](sqlite3_file*, int) { return SQLITE_OK; };
    methods.xCheckReservedLock = [](sqlite3_file*, int* is_locked) {
        *is_locked = 0;
        return SQLITE_OK;
    };
    methods.xFileControl = [](sqlite3_file*, int, void*) { return SQLITE_NOTFOUND; };
    methods.xSectorSize = methods.xDeviceCharacteristics = [](sqlite3_file*) { return 0; };
    return methods;
}

int open_unlocked(sqlite3_vfs*, const char* path, sqlite3_file* file, int flags, int* granted) {
    static const sqlite3_io_methods methods = unlocked_methods();
    file->pMethods = nullptr;
    if ((flags & (SQLITE_OPEN_MAIN_DB | SQLITE_OPEN_WAL)) == 0) {
        return SQLITE_CANTOPEN;
    }
    const int descriptor = ::open(path, O_RDONLY | O_CLOEXEC);
    if (descriptor < 0 && (errno != ENOENT || (flags & SQLITE_OPEN_WAL) == 0)) {
        return SQLITE_CANTOPEN;
    }
    *reinterpret_cast<UnlockedFile*>(file) = {{&methods}, descriptor};
    if (granted != nullptr) {
        *granted = SQLITE_OPEN_READONLY;
    }
    return SQLITE_OK;
}

/// Hides the rollback journal, which SQLite would take for that of a crashed writer.
int exists_unlocked(sqlite3_vfs*, const char* path, int, int* exists) {
    struct stat status {};

    *exists =
        std::string_view(path).ends_with("-wal") && ::stat(path, &status) == 0 && status.st_size > 0
            ? 1
            : 0;
    return SQLITE_OK;
}

}  // namespace

const char* unlocked_vfs() {
    static sqlite3_vfs vfs{};
    static const char* const name = [] {
        vfs = *sqlite3_vfs_find("unix");
        vfs.zName = "tapline-unlocked";
        vfs.pNext = nullptr;
        vfs.szOsFile = sizeof(UnlockedFile);
        vfs.xOpen = open_unlocked;
        vfs.xAccess = exists_unlocked;
        vfs.xDelete = [](sqlite3_vfs*, const char*, int) { return SQLITE_OK; };
        sqlite3_vfs_register(&vfs, 0);
        return vfs.zName;
    }();
    return name;
}

}  // namespace tapline::journal
