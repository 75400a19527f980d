name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  build:
    name: ${{ matrix.command }}
    strategy:
      fail-fast: false
      matrix:
        # A submission gets the short check. Nights, tags and manual runs get the full one, with a job for each stage.
        command: >-
          ${{ fromJSON((github.event_name == 'pull_request' || github.event_name == 'push' && github.ref_type == 'branch')
          && '[".ci/run", "./package all"]'
          || '[".ci/full test", ".ci/full rest", ".ci/full tidy", "./package all",
          "cmake/install_packages && cmake -B build && cmake --build build -j 4 && ctest --test-dir build"]') }}
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      # Only Debian 12 has clang-format 14, and its packages run on Debian 13 too.
      image: mambaorg/micromamba:debian12
      # Tests and sysroots need namespaces and mounts. Tests also leave orphans, and run scripts from /dev/shm.
      options: --user root --privileged --init --tmpfs /dev/shm:rw,exec,size=8g
    env:
      LANG: C.UTF-8
    steps:
      # Without git, the checkout would have no history, which the version number and .ci/run need.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false

      - name: Install GCC 16 and CMake 4.4
        run: |
          cmake/install_toolchain /opt/toolchain
          echo /opt/toolchain/bin >>"$GITHUB_PATH"

      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/tapline-backports
            ~/.cache/tapline-ccache
            ~/.cache/tapline-tidy
          key: ${{ matrix.command }}-${{ github.sha }}
          restore-keys: ${{ matrix.command }}-

      - run: ${{ matrix.command }}

      - uses: actions/upload-artifact@v6
        if: matrix.command == './package all'
        with:
          name: packages
          path: dist/*.deb
          if-no-files-found: error

  image:
    needs: build
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - uses: actions/download-artifact@v6
        with:
          name: packages
          path: dist

      - name: Build the image and run its program
        working-directory: examples/compose
        env:
          BAR_NETWORK: bar_default
        run: |
          docker network create "$BAR_NETWORK"
          docker compose build
          docker compose run --rm central --version

  release:
    if: github.ref_type == 'tag'
    needs: [build, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 20
    permissions:
      contents: write
    env:
      GH_TOKEN: ${{ github.token }}
      GH_REPO: ${{ github.repository }}
    steps:
      - uses: actions/download-artifact@v6
        with:
          name: packages
          path: dist

      - name: Attach the packages to the tag's release
        run: |
          gh release view "$GITHUB_REF_NAME" >/dev/null ||
            gh release create "$GITHUB_REF_NAME" --verify-tag --notes 'See CHANGELOG.md, and read docs/upgrading.md first.'
          gh release upload "$GITHUB_REF_NAME" dist/*.deb --clobber
