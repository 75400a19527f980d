name: CI

on:
  push:
    branches: [main]
    tags: ["v*"]
  pull_request:
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  build:
    name: ${{ matrix.name }}
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: tests
            command: .ci/run
          - name: packages
            command: ./package all
    runs-on: ubuntu-24.04
    timeout-minutes: 240
    container:
      # Only Debian 12 has the linters' versions, and its packages run on Debian 13 too.
      image: debian:12
      # Tests and sysroots need namespaces and mounts. Tests also leave orphans, and run scripts from /dev/shm.
      options: --privileged --init --tmpfs /dev/shm:rw,exec,size=8g
    env:
      LANG: C.UTF-8
    steps:
      # Without git, the checkout would have no history, which the version number counts.
      - name: Install git
        run: |
          apt-get update
          apt-get install -y --no-install-recommends ca-certificates git zstd
          git config --system --add safe.directory "$GITHUB_WORKSPACE"

      - uses: actions/checkout@v5
        with:
          fetch-depth: 0
          persist-credentials: false

      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/tapline-backports
            ~/.cache/tapline-ccache
            ~/.cache/tapline-tidy
          key: ${{ matrix.name }}-${{ github.sha }}
          restore-keys: ${{ matrix.name }}-

      - run: ${{ matrix.command }}

      - uses: actions/upload-artifact@v6
        if: matrix.name == 'packages'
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
