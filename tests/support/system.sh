# shellcheck shell=sh
# Sourced by setup.sh: which system this is, and whether the scripts work on it. It is plain sh, because it must also
# run in the old bash of macOS.

os_release=${TAPLINE_OS_RELEASE:-/etc/os-release}

# Prints bookworm or trixie on Debian 12 and 13, and on systems that take their packages from there.
debian_release() (
    # shellcheck source=/dev/null
    [ ! -r "$os_release" ] || . "$os_release"
    echo "${DEBIAN_CODENAME:-${VERSION_CODENAME:-}}"
)

system_name() (
    # shellcheck source=/dev/null
    [ ! -r "$os_release" ] || . "$os_release"
    echo "${PRETTY_NAME:-$(uname -s)}"
)

# The container works on a copy, so that root leaves no file in the clone.
suggest_container() {
    cat >&2 <<'END'
This runs the demo in a container, from the top of the clone (podman takes the same arguments):

docker run --rm -it --init --user root -v "$PWD:/src:ro,z" docker.io/mambaorg/micromamba:debian12 \
    sh -c 'mkdir /tapline && cd /tapline && tar -C /src --exclude=./build -c . | tar -xo &&
           cmake/install_toolchain /opt/toolchain && PATH=/opt/toolchain/bin:$PATH ./demo'
END
}

require_debian() {
    case $(debian_release) in
    bookworm | trixie) return 0 ;;
    esac
    cat >&2 <<END
These scripts need Debian 12 or 13, and this is $(system_name). Nothing was installed.
CMake alone can build tapline here if you have its libraries, among them libpqxx 7.10 and libpg_query 17 or 18:
see "From the sources" in docs/reference/install.md.
END
    suggest_container
    exit 1
}
