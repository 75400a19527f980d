#include "bench/tap_sim/slow_sync.hpp"

#include <thread>

#include <sqlite3.h>

namespace tapline::tap_sim {

void delay_wal_syncs(std::chrono::milliseconds delay) {
    // SQLite's callbacks can't capture anything.
    static struct {
        std::chrono::milliseconds delay;
        sqlite3_vfs* real_vfs;
        const sqlite3_io_methods* real_methods;
        sqlite3_vfs vfs;
        sqlite3_io_methods methods;
    } slow{};

    slow.delay = delay;
    slow.real_vfs = sqlite3_vfs_find(nullptr);
    slow.vfs = *slow.real_vfs;
    slow.vfs.zName = "slow-sync";
    slow.vfs.xOpen = [](sqlite3_vfs*, const char* name, sqlite3_file* file, int flags, int* out) {
        const int code = slow.real_vfs->xOpen(slow.real_vfs, name, file, flags, out);
        if (code == SQLITE_OK && (flags & SQLITE_OPEN_WAL) != 0) {
            slow.real_methods = file->pMethods;
            slow.methods = *file->pMethods;
            slow.methods.xSync = [](sqlite3_file* wal, int how) {
                std::this_thread::sleep_for(slow.delay);
                return slow.real_methods->xSync(wal, how);
            };
            file->pMethods = &slow.methods;
        }
        return code;
    };
    sqlite3_vfs_register(&slow.vfs, 1);
}

}  // namespace tapline::tap_sim
