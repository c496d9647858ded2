# The job ci runs .ci/run, which says what must pass, so add new checks to .ci/run and not here. On the
# schedule it runs .ci/run nightly instead. make check lints this file.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "41 2 * * *"

permissions:
  contents: read

# A new push to a pull request ends the run for the previous one.
concurrency:
  group: ${{ github.workflow }}-${{ github.event_name }}-${{ github.event.pull_request.number || github.sha }}
  cancel-in-progress: true

jobs:
  macos:
    runs-on: macos-latest
    timeout-minutes: 20
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false

      - uses: actions/setup-go@v7
        with:
          go-version-file: go.work
          cache-dependency-path: "**/go.sum"

      - run: make quick

  ci:
    # The release is fixed, because its packages are the servers that the tests run.
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v7
        with:
          fetch-depth: 0 # the tests build the released commits
          persist-credentials: false

      - uses: actions/setup-go@v7
        with:
          go-version-file: go.work
          # These files make up the cache's key. Makefile and deb.go have the versions of the tools.
          cache-dependency-path: |
            **/go.sum
            Makefile
            internal/tools/release/deb.go

      # Without micromamba, scripts/install-servers.sh leaves out Valkey and the other versions of Redis and PostgreSQL.
      - uses: mamba-org/setup-micromamba@d7c9bd84e824b79d2af72a2d4196c7f4300d3476 # v3.0.0
        with:
          init-shell: none

      # The runner's image has MySQL, which make deps would leave in place of MariaDB.
      - run: sh scripts/install-deps.sh mariadb-server-core

      # The runner's user is not root. scripts/install-deps.sh and the partition tests use sudo, and
      # make test-race names the few tests that it leaves out.
      - run: bash .ci/run ${{ github.event_name == 'schedule' && 'nightly' || '' }}
