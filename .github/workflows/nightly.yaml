# The checks of a release, with fresh seeds. They run without root, so the scenes with real nodes are left out.
name: nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  check:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    env:
      # Ubuntu's chromium package is a snap.
      CHROMIUM: /usr/bin/google-chrome
    steps:
      - uses: actions/checkout@v7
        with:
          # The upgrade test builds the last release.
          fetch-depth: 0
      - uses: ./.github/actions/prepare
      - run: .ci/run release --restart --allow-left-out
      - uses: actions/upload-artifact@v7
        if: failure()
        with:
          name: logs
          path: ~/.cache/bigfleet/checkout/target/check-*/*.log
