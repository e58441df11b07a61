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
        go-version: "1.26"
        cache-dependency-path: tests/interop/**/go.sum
    - uses: azure/setup-helm@v4
