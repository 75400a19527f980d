#include "agent/journal/file/mount.hpp"

#include <catch2/catch.hpp>

namespace tapline::test {

namespace {

constexpr std::string_view mounts =
    "22 1 179:2 / / rw,noatime shared:1 - ext4 /dev/mmcblk0p2 rw,errors=remount-ro\n"
    "31 22 179:1 / /boot ro,relatime shared:2 - vfat /dev/mmcblk0p1 rw,fmask=0022\n"
    "40 22 7:0 / /srv/tap rw,relatime - ext4 /dev/loop0 rw,abort,emergency_ro\n"
    "41 22 8:1 / /mnt rw - ext4 /dev/sda1 ro,errors=continue\n"
    "42 22 8:17 / /old rw - xfs /dev/sdb1 rw,shutdown,noquota\n"
    "broken line\n"
    "\n";

}  // namespace

TEST_CASE("A file system that the kernel stopped is read-only, whatever its mount says") {
    CHECK(journal::says_read_only(mounts, "7:0"));
    CHECK(journal::says_read_only(mounts, "8:1"));
    CHECK(journal::says_read_only(mounts, "8:17"));
    CHECK_FALSE(journal::says_read_only(mounts, "179:2"));
    // A mount point's own `ro` is statvfs's to tell; another mount of the device may be writable.
    CHECK_FALSE(journal::says_read_only(mounts, "179:1"));
    CHECK_FALSE(journal::says_read_only(mounts, "9:9"));
    CHECK_FALSE(journal::says_read_only("", "7:0"));
}

TEST_CASE("Where an overlay writes is its upper directory, other mounts have none") {
    constexpr std::string_view card =
        "25 1 0:22 / / rw,relatime shared:1 - overlay overlayroot "
        "rw,lowerdir=/media/root-ro,upperdir=/media/root-rw/overlay,workdir=/media/root-rw/work\n"
        "26 25 179:2 / /media/root-ro ro - ext4 /dev/mmcblk0p2 ro\n";
    CHECK(journal::upper_directory(card, 25) == "/media/root-rw/overlay");
    CHECK(journal::upper_directory(card, 26).empty());
    CHECK(journal::upper_directory(card, 27).empty());
}

TEST_CASE("A file that is mounted alone is found by its place in its file system") {
    constexpr std::string_view container =
        "700 699 0:50 / / rw - overlay overlay rw\n"
        "710 700 179:2 /home/tap/local_journal.db /app/journal.db rw - ext4 /dev/mmcblk0p2 rw\n"
        "711 700 179:2 /home/tap\\040two/a.db /app/my\\040own.db rw - ext4 /dev/mmcblk0p2 rw\n"
        "712 700 179:2 /home/tap /data rw - ext4 /dev/mmcblk0p2 rw\n";
    const auto places = [&](const char* device, const char* path) {
        return journal::places_of_file(container, device, path);
    };
    CHECK(
        places("179:2", "/home/tap/local_journal.db") == std::vector<std::string>{"/app/journal.db"}
    );
    CHECK(places("179:2", "/home/tap two/a.db") == std::vector<std::string>{"/app/my own.db"});
    CHECK(places("179:1", "/home/tap/local_journal.db").empty());
    CHECK(places("179:2", "/home/tap/local_journal.db-wal").empty());
    CHECK(places("179:2", "/local_journal.db").empty());
}

TEST_CASE("A file that systemd mounts upon itself is no file that is mounted alone") {
    const std::string card = "22 1 179:2 / / rw - ext4 /dev/mmcblk0p2 rw\n";
    const std::string file =
        "90 22 179:2 /home/tap/a.db /home/tap/a.db rw - ext4 /dev/mmcblk0p2 rw\n";
    const std::string image = "22 1 0:50 / / rw - overlay overlay rw\n";
    CHECK(journal::places_of_file(card + file, "179:2", "/home/tap/a.db").empty());
    // The same name in a container stands in another directory.
    CHECK(journal::places_of_file(image + file, "179:2", "/home/tap/a.db").size() == 1);
}

TEST_CASE("Only a mount that is read-only on a file system that isn't shuts one program out") {
    CHECK(journal::says_shut_out(mounts, 31));
    CHECK_FALSE(journal::says_shut_out(mounts, 22));
    CHECK_FALSE(journal::says_shut_out(mounts, 40));
    CHECK_FALSE(journal::says_shut_out(mounts, 99));
    CHECK_FALSE(journal::says_shut_out("31 22 8:1 / /mnt ro - ext4 /dev/sda1 ro\n", 31));
}

}  // namespace tapline::test
