# Most suites of `make prove` that draw new seeds or run under a sanitizer. The benchmarks need a quiet machine, which a shared runner is not.
name: Nightly
on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  prove:
    strategy:
      fail-fast: false
      matrix:
        suites:
          - simulation recovery-matrix diagnosis
          - differential corruption emergencies
          - e2e-all e2e-address unit-address
          - e2e-thread unit-thread
          - fuzz-ports fuzz-files
          - canaries unit-all etcd-interop alert-rules
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    container:
      image: debian:12
      # The tests create network and mount namespaces.
      options: --privileged --init
    steps:
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # some tests build earlier releases
      - uses: ./.github/actions/tools
      - run: ./bootstrap tools && ./bootstrap prove && BUDGET=4 tests/prove --again ${{ matrix.suites }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs-${{ strategy.job-index }}
          path: build/prove
