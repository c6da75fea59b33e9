name: CI

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: '17 3 * * 0'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    strategy:
      fail-fast: false
      matrix:
        # A change gets --ci. The weekly run, and one that is started by hand, get the long stages.
        options: >-
          ${{ fromJSON((github.event_name == 'push' || github.event_name == 'pull_request')
          && '["--ci"]'
          || '["--full --only gcc,lint,tidy", "--full --only tsan", "--full --only fuzz", "--full --only mutants",
          "--full --only nemeses", "--full --only asan,etcd,clients,page"]') }}
    name: ${{ matrix.options == '--ci' && 'test' || matrix.options }}
    # --ci must end within 50 minutes. The rest is for the checkout and the packages.
    timeout-minutes: ${{ matrix.options == '--ci' && 60 || 360 }}
    # The linters are those of Debian 12. Fault injection needs namespaces, loop devices and cgroups.
    container:
      image: buildpack-deps:bookworm-scm
      options: --privileged --init --cgroupns=host
      volumes:
        - /var/tmp:/var/tmp
      env:
        # The checkout belongs to the runner's user.
        GIT_CONFIG_COUNT: 1
        GIT_CONFIG_KEY_0: safe.directory
        GIT_CONFIG_VALUE_0: '*'
    steps:
      - uses: actions/checkout@v4
        with:
          # The upgrade test builds the previous release from the history.
          fetch-depth: 0
      - uses: actions/setup-go@v6
        with:
          go-version: '1.27'
          cache: false
      - run: scripts/test ${{ matrix.options }} -y
