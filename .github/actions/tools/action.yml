name: Tools
description: Installs what ./bootstrap does not.
runs:
  using: composite
  steps:
    # The checkout belongs to the runner's user, and the container runs as root.
    - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      shell: sh
    - uses: actions/setup-go@v5
      with:
        go-version-file: tests/interop/go.mod
        cache-dependency-path: tests/interop/**/go.sum
    - uses: actions/setup-python@v5
      with:
        python-version-file: .python-version
    - uses: actions/setup-java@v4
      with:
        distribution: temurin
        java-version: "25"
    - uses: stCarolas/setup-maven@v5
      with:
        maven-version: 3.10.3
    - uses: actions/setup-node@v4
      with:
        node-version: "26"
    - uses: azure/setup-helm@v4
