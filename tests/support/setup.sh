# shellcheck shell=bash disable=SC2154  # root: set by whoever sources this
# Sourced by ./demo and ./test: what a fresh Debian 12 or 13 needs before anything of ours runs.
# Uses $root, the top of the tree. Everything goes to stderr: stdout belongs to the caller.

# shellcheck source=tests/support/system.sh
. "${BASH_SOURCE[0]%/*}/system.sh"
# An older bash couldn't even read the rest.
[ "${BASH_VERSINFO[0]}" -ge 5 ] || require_debian

# Compilers spend much of their time on page faults and TLB misses. This makes malloc ask for huge pages.
huge_pages=glibc.malloc.hugetlb=1

say() { printf '%s\n' "$*" >&2; }

# sudo may ask for a password only where somebody can answer.
sudo_quietly() {
    if [ -t 2 ] && [ -r /dev/tty ]; then sudo "$@"; else sudo -n "$@"; fi
}

as_root() {
    if [ "$(id -u)" = 0 ]; then "$@"; else sudo_quietly "$@"; fi
}

missing_packages() {
    local name release here
    here=$(debian_release)
    grep -v '^#' "$1" | while read -r name release; do
        [ "${release:-$here}" = "$here" ] || continue
        [ "$(dpkg-query -W -f='${db:Status-Status}' "$name" 2>/dev/null)" = installed ] || printf '%s ' "$name"
    done
}

# postgresql would make and start a cluster of its own; we only want its programs. The drop-in is
# there only while the package is configured.
# install_packages [list], by default what the build and the tests need
install_packages() {
    local missing drop_in=/etc/postgresql-common/createcluster.d/tapline-no-main-cluster.conf
    require_debian
    missing=$(missing_packages "${1:-$root/cmake/packages.txt}")
    [ -n "$missing" ] || return 0
    if [ "$(id -u)" != 0 ] && ! sudo_quietly true; then
        say "These Debian packages are missing and we are neither root nor can we use sudo:"
        say "  apt-get install $missing"
        return 1
    fi
    say "installing these Debian packages: $missing"
    as_root mkdir -p "${drop_in%/*}"
    echo "create_main_cluster = false" | as_root tee "$drop_in" >/dev/null
    local ok=0
    # shellcheck disable=SC2086  # a list of words
    { apt_get update && apt_get install --no-install-recommends $missing; } </dev/null >&2 || ok=$?
    as_root rm -f "$drop_in"
    return $ok
}

# Debian would start etcd, HAProxy, Patroni and pgBackRest, now and at each boot, but we only want their programs. A
# service that was installed before is left as it is.
install_cluster_packages() {
    local list=$root/tests/support/cluster_packages.txt package service services=() ok=0
    for package in $(missing_packages "$list"); do
        case $package in
        etcd-server | haproxy | patroni | pgbackrest) service=${package%-server}.service ;;
        *) continue ;;
        esac
        if command -v systemctl >/dev/null && ! systemctl list-unit-files "$service" 2>/dev/null | grep -q "^$service"; then
            services+=("$service")
        fi
    done
    # Where systemd doesn't run, a mask would create the folder by which programs tell that it does.
    local booted=
    [ ! -d /run/systemd/system ] || booted=1
    [ ${#services[@]} = 0 ] || [ -z "$booted" ] || quietly as_root systemctl mask --runtime "${services[@]}" || services=()
    install_packages "$list" || ok=$?
    for service in "${services[@]}"; do
        [ -z "$booted" ] || quietly as_root systemctl unmask --runtime "$service" || ok=$?
        quietly as_root systemctl disable "$service" || ok=$?
    done
    return $ok
}

apt_get() {
    as_root env DEBIAN_FRONTEND=noninteractive RUNLEVEL=1 LC_ALL=C.UTF-8 apt-get -q -y -o DPkg::Lock::Timeout=300 \
        -o Dpkg::Options::=--force-confold -o Acquire::Retries=3 "$@"
}

# private_apt <absolute directory> <argument...>: apt-get with that directory's sources.list and a state of its own.
# apt checks the index against Debian's keys, and each download against the index.
private_apt() {
    local directory=$1
    shift
    mkdir -p "$directory"/{lists/partial,cache,empty}
    cat >"$directory/apt.conf" <<END_OF_FILE
Dir::Etc::SourceList "$directory/sources.list";
Dir::Etc::SourceParts "$directory/empty";
Dir::State::Lists "$directory/lists";
Dir::Cache "$directory/cache";
Acquire::Retries "3";
Acquire::AllowInsecureRepositories "false";
APT::Get::AllowUnauthenticated "false";
APT::Default-Release "";
// The machine's hooks would act on the machine's own state.
#clear APT::Update;
END_OF_FILE
    apt-get -q -c "$directory/apt.conf" "$@"
}

# debian_sources <architecture>: lines for mmdebstrap, from this machine's own sources. Security updates are taken
# for arm64 only: armel has none any more, and what is built against armhf isn't shipped.
debian_sources() {
    local option="signed-by=/usr/share/keyrings/debian-archive-keyring.gpg" uri release component
    # shellcheck disable=SC2016  # apt's own variables
    apt-get indextargets --format '$(REPO_URI) $(RELEASE) $(COMPONENT)' 'Created-By: Packages' | sort -u |
        while read -r uri release component; do
            case $release-$component in
            bookworm-main | bookworm-updates-main) ;;
            bookworm-security-main) [ "$1" = arm64 ] || continue ;;
            *) continue ;;
            esac
            echo "deb [$option] $uri $release main"
        done
}

# make_links_relative <unpacked tree>. Otherwise a link such as libz.so -> /lib/…/libz.so.1 leads to this machine's file.
make_links_relative() {
    local tree=$1 link
    find "$tree" -lname '/*' | while read -r link; do
        ln -sfrn "$tree$(readlink "$link")" "$link"
    done
}

# install_from_conda <directory> <package>
install_from_conda() {
    command -v micromamba >/dev/null && quietly micromamba create -y -p "$1" --override-channels -c conda-forge "$2"
}

# find_postgres <major>: prints the directory of its programs. Debian 13 has 17; elsewhere conda-forge's is taken, where
# micromamba is installed.
find_postgres() {
    local debian=/usr/lib/postgresql/$1/bin conda=$root/build/postgresql-$1
    if [ ! -x "$debian/postgres" ] && [ ! -x "$conda/bin/postgres" ]; then
        install_from_conda "$conda" "postgresql=$1" || return 1
    fi
    [ -x "$debian/postgres" ] || debian=$conda/bin
    echo "$debian"
}

# provide_program <name>: takes it from conda-forge, because Debian has no actionlint and Debian 12 no Compose 2. It goes
# last on PATH, so that the tools that come with it don't replace Debian's.
provide_program() {
    local conda=$root/build/$1
    PATH=$PATH:$conda/bin
    command -v "$1" >/dev/null || install_from_conda "$conda" "$1"
}

# A compiler job of the largest unit takes about 1.5 GiB.
build_jobs() {
    local cores by_memory
    cores=$(nproc)
    by_memory=$(awk '/^MemAvailable:/ {print int($2 / 1572864)}' /proc/meminfo)
    [ "$by_memory" -ge 1 ] || by_memory=1
    [ "$cores" -lt "$by_memory" ] && echo "$cores" || echo "$by_memory"
}

use_ccache() {
    command -v ccache >/dev/null || return 0
    export TAPLINE_COMPILER_LAUNCHER=ccache
    export CCACHE_DIR="${CCACHE_DIR:-${XDG_CACHE_HOME:-${HOME:-/var/tmp}/.cache}/tapline-ccache}"
    # Another clone of the tree hits the same cache.
    export CCACHE_BASEDIR="${CCACHE_BASEDIR:-$root}" CCACHE_NOHASHDIR=1
    # Otherwise ccache would preprocess each file that it doesn't know, and the compiler would do so again.
    export CCACHE_DEPEND=1
    # ccache refuses units with precompiled headers otherwise. No source of ours uses __DATE__ or __TIME__.
    export CCACHE_SLOPPINESS=pch_defines,time_macros
}

# Runs a command quietly; its output is shown only when it fails.
quietly() {
    local log
    log=$(mktemp)
    if ! "$@" >"$log" 2>&1; then
        cat "$log" >&2
        rm -f "$log"
        say "failed: $*"
        return 1
    fi
    rm -f "$log"
}

lock_wait_s=10800
declare -A lock_descriptors=()

# take_lock <directory in the clone> --shared|--exclusive <who else takes it>
# The lock lasts until this shell ends. If the shell is killed, it lasts until the shell's children have ended, because
# they may still be building or testing.
take_lock() {
    local path=$root/$1 mode=$2 others=$3 descriptor=${lock_descriptors[$1]:-}
    mkdir -p "$path"
    [ -n "$descriptor" ] || exec {descriptor}<"$path"
    lock_descriptors[$1]=$descriptor
    trap release_locks EXIT
    ! flock "$mode" --nonblock "$descriptor" || return 0
    say "waiting until $others has ended in this clone. To see who has $1/ open: find /proc/*/fd -lname ${path@Q}"
    ! flock "$mode" --wait "$lock_wait_s" "$descriptor" || return 0
    say "$1/ is still in use after $lock_wait_s s. End those processes, or use another clone."
    return 1
}

release_lock() { flock --unlock "${lock_descriptors[$1]}"; }

# A daemon that a test has left behind would hold the locks for ever, because it inherited their descriptors.
release_locks() {
    local directory children=
    read -r children <"/proc/$$/task/$$/children" || true
    [ -z "$children" ] || return 0
    for directory in "${!lock_descriptors[@]}"; do
        release_lock "$directory"
    done
}

# lock_build --shared|--exclusive
# ./package resets build/ and links the programs there again, which would break a ./test or a ./demo that is running.
lock_build() {
    local others=./package
    [ "$1" = --shared ] || others="./test, ./demo or ./package"
    take_lock build "$1" "$others"
}

unlock_build() { release_lock build; }

# ./test and ./demo may run beside each other, but two ninjas must never work in one directory.
lock_compiling() { take_lock build/locks/compiling --exclusive "the build of another ./test or ./demo"; }

unlock_compiling() { release_lock build/locks/compiling; }

# A second ./test would change the first one's CMake settings and remove its clusters. It must not hold the lock of build/
# while it waits, because the first one may still call ./package.
lock_for_tests() {
    take_lock build/locks/tests --exclusive "the other ./test"
    lock_build --shared
}

# require_version <name> <needed> <found>
require_version() {
    ! printf '%s\n' "$2" "$3" | sort --version-sort --check=quiet || return 0
    say "tapline needs $1 $2 or later (found: ${3:-none}). This installs GCC and CMake:"
    # shellcheck disable=SC2016  # a command to copy
    say '  sudo env "PATH=$PATH" cmake/install_toolchain /opt/toolchain && export PATH=/opt/toolchain/bin:$PATH'
    return 1
}

# Debian's own CMake would only say that it can't read the presets.
require_toolchain() {
    require_debian
    require_version CMake 4.4 "$(cmake --version 2>/dev/null | sed -n '1s/^cmake version //p')" &&
        require_version GCC 16.2 "$(g++ -dumpfullversion 2>/dev/null)"
}

# is_preset_build <build directory>: false if a plain `cmake -B` or an older commit has configured it, or nothing has.
# It is also false once the directory's tools have moved.
is_preset_build() {
    grep -qs '^CMAKE_COMPILE_WARNING_AS_ERROR:' "$1/CMakeCache.txt" &&
        [ -x "$(sed -n 's/^CMAKE_AR:[A-Z]*=//p' "$1/CMakeCache.txt")" ]
}

# configure_preset <preset> [-D...]
configure_preset() {
    require_toolchain || return
    local directory=$root/build/$1
    [ "$1" != release ] || directory=$root/build
    # In any other directory, CMake would refuse the preset's generator or keep the earlier compiler.
    is_preset_build "$directory" || set -- "$@" --fresh
    say "configuring preset $1"
    quietly cmake --preset "$@"
}

# build_targets <build directory> <target...>
build_targets() {
    say "building in $1"
    GLIBC_TUNABLES=$huge_pages NINJA_STATUS='[%f/%t, %e s] ' \
        cmake --build "$1" -j "$(build_jobs)" --target "${@:2}" >&2
}

# run_ctest <build directory> <argument of CTest...>
# CTest hides what a passing test prints, so tests write their figures to $TAPLINE_REPORT, which is shown at the end.
run_ctest() {
    local directory=$1 figures status=0
    shift
    figures=$(mktemp)
    TAPLINE_REPORT=$figures ctest --test-dir "$directory" --progress --output-on-failure "$@" || status=$?
    cat "$figures"
    rm -f "$figures"
    return $status
}

# What later stages will need: each is "<build directory> <target>...".
later_builds=()

# build_while <command...>: runs the command and passes its exit code on. Whenever it leaves a core idle, that core works
# on later_builds. No build outlives the command or this shell.
build_while() {
    local - builder='' status=0
    set +m # with job control, setsid would fork
    if [ ${#later_builds[@]} != 0 ]; then
        # Half of the usual jobs leave memory for the command.
        setpriv --pdeathsig TERM setsid "$root/tests/support/idle_builder" $((($(build_jobs) + 1) / 2)) \
            "${later_builds[@]}" >/dev/null 2>&1 &
        builder=$!
    fi
    "$@" || status=$?
    # Once it has ended, its pid may belong to another process.
    if [ -n "$builder" ] && grep -qx "$builder" <<<"$(jobs -pr)"; then
        kill "$builder" 2>/dev/null || true
        wait "$builder" || true
    fi
    return $status
}
