# All that CI leaves out: each part of make nightly on a machine of its own, and govulncheck.
name: Nightly

on:
  schedule:
  - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: nightly-${{ github.ref }}

jobs:
  list:
    runs-on: ubuntu-24.04
    timeout-minutes: 5
    outputs:
      parts: ${{ steps.list.outputs.parts }}
    steps:
    - uses: actions/checkout@v6
      with:
        persist-credentials: false
    - id: list
      shell: bash
      run: echo "parts=$(.ci/nightly --list | jq --raw-input . | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60 # 30 for the part, and as much for empty caches
    strategy:
      fail-fast: false
      matrix:
        part: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
    - uses: actions/checkout@v6
      with:
        fetch-depth: 0 # tests build earlier releases
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
        cache: false
    - uses: mamba-org/setup-micromamba@v2
    # What ci.yml has saved. The paths must be the same as there.
    - uses: actions/cache/restore@v5
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/kuberelay-lab
        key: ci-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('go.mod', '**/go.sum') }}
        restore-keys: ci-${{ runner.os }}-${{ runner.arch }}-
    # Root, because some tests need namespaces, users and packages.
    - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/nightly "$PART"
      env:
        PART: ${{ matrix.part }}
    - name: Keep the inputs that the fuzzer has found to fail
      if: failure() && matrix.part == 'fuzz'
      uses: actions/upload-artifact@v4
      with:
        name: fuzz
        path: '**/testdata/fuzz'

  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
    - uses: actions/checkout@v6
      with:
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
    - run: make vulncheck
