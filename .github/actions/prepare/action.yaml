name: prepare
description: Installs the toolchains that .ci/run expects on a hosted runner, and restores its cache.
runs:
  using: composite
  steps:
    - uses: actions/setup-go@v6
      with:
        go-version: stable
        cache: false
    - uses: actions/setup-node@v7
      with:
        node-version: 26
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - shell: bash
      run: |
        rustup toolchain install 1.100 --profile minimal --component clippy,rustfmt && rustup default 1.100
        # The charts' pods run in user namespaces.
        sudo sysctl kernel.apparmor_restrict_unprivileged_userns=0
        # The build needs more disk than the runner has free.
        sudo rm -rf /usr/local/lib/android /usr/share/dotnet
    - uses: actions/cache@v6
      with:
        path: |
          ~/.cache/bigfleet/kubebox
          ~/.cache/bigfleet/tools
          ~/.cargo/registry
        key: ${{ github.workflow }}-${{ hashFiles('.ci/run', 'Cargo.lock', 'e2e/kubebox/**') }}
        restore-keys: ${{ github.workflow }}-
