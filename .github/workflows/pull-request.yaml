# The checks of a change. They run without root, so the story with real nodes is left out. A run on main fills the cache.
name: pull-request
on:
  pull_request:
  push:
    branches: [main]
concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    env:
      # Ubuntu's chromium package is a snap.
      CHROMIUM: /usr/bin/google-chrome
    steps:
      - uses: actions/checkout@v7
      - uses: ./.github/actions/prepare
      - run: .ci/run
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: ~/.cache/bigfleet/checkout/target/check-*/*.log
