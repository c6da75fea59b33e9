name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    # The linters are those of Debian 12. Fault injection needs namespaces and loop devices.
    container:
      image: buildpack-deps:bookworm-scm
      options: --privileged --init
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
      - run: scripts/test --ci -y
