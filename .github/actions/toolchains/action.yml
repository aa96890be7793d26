name: Toolchains
description: Installs the versions of the languages that the project requires.
runs:
  using: composite
  steps:
    - shell: bash
      run: rustup default 1.100 && rustup component add clippy rustfmt
    - uses: mamba-org/setup-micromamba@v2
      with:
        environment-name: gcc
        create-args: gxx=16
    - shell: bash
      run: echo "$MAMBA_ROOT_PREFIX/envs/gcc/bin" >> "$GITHUB_PATH"
    - uses: actions/setup-python@v6
      with:
        python-version-file: .python-version
    - uses: actions/setup-go@v6
      with:
        go-version-file: cluster-tests/nats/go.mod
    - uses: actions/setup-node@v6
      with:
        node-version-file: crates/page/package.json
    - uses: actions/setup-java@v5
      with:
        distribution: temurin
        java-version: 25
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
