# All that CI leaves out: the tiers nightly and explore of .ci/checks, each check on a machine of its own.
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
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - id: list
      shell: bash
      run: |
        echo "parts=$(.ci/nightly --list | jq --raw-input 'split(" ") | {tier: .[0], part: .[1]}' | jq --slurp --compact-output .)" >>"$GITHUB_OUTPUT"

  part:
    needs: list
    name: ${{ matrix.tier }} ${{ matrix.part }}
    runs-on: ubuntu-24.04
    timeout-minutes: 75
    env:
      TIER: ${{ matrix.tier }}
      PART: ${{ matrix.part }}
    strategy:
      fail-fast: false
      matrix:
        include: ${{ fromJSON(needs.list.outputs.parts) }}
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0 # tests build earlier releases
        persist-credentials: false
    - uses: actions/setup-go@v7
      id: go
      with:
        go-version: '1.27'
        check-latest: true
        cache: false
    - uses: actions/setup-node@v7 # for the check clients
      with:
        node-version: '26'
        check-latest: true
    - uses: mamba-org/setup-micromamba@v3
    # What the job e2e of ci.yml has saved. The paths must be the same as there.
    - uses: actions/cache/restore@v6
      with:
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/kuberelay-lab
        key: e2e-${{ runner.arch }}-go${{ steps.go.outputs.go-version }}-${{ hashFiles('go.mod', '**/go.sum') }}
        restore-keys: e2e-${{ runner.arch }}-go${{ steps.go.outputs.go-version }}-
    # Root, because some tests need namespaces, users and packages.
    - id: part
      run: sudo env "PATH=$PATH" "HOME=$HOME" "TIER=$TIER" .ci/nightly "$PART"
      timeout-minutes: 60 # 30 for the part, and as much for empty caches
      continue-on-error: ${{ matrix.tier == 'explore' }}
    - name: Report what an exploratory part has found
      if: steps.part.outcome == 'failure'
      run: echo "::warning title=$PART::This part has found a failure, which need not be a regression. See its log."
    - name: Keep the inputs that the fuzzer has found to fail
      if: steps.part.outcome == 'failure' && matrix.part == 'fuzz'
      uses: actions/upload-artifact@v7
      with:
        name: fuzz
        path: '**/testdata/fuzz'
