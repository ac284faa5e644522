# Everything that has to hold before a merge: the tier ci of .ci/checks, in parallel jobs.
name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call: # release.yml

permissions:
  contents: read

# A newer push to a pull request ends the run of the older one.
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    name: ${{ matrix.job }}
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    strategy:
      fail-fast: false
      matrix:
        include:
        - {job: static, steps: lint api deadcode version workflows units rules packages}
        - {job: unit, steps: test root sim oracle}
        - {job: race, steps: race storm}
        - {job: e2e, steps: e2e e2e-faults releases prometheus}
        - {job: other, steps: clients modules node stacked page}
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
        cache: false # of the main module alone; the next step's has all of them
    - uses: mamba-org/setup-micromamba@v3 # for older versions of Kubernetes, and actionlint
    - uses: actions/cache@v6
      with:
        # The last is the lab's: etcd, kube-apiserver, kubectl and kwok.
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/kuberelay-lab
        key: ${{ matrix.job }}-${{ runner.arch }}-go${{ steps.go.outputs.go-version }}-${{ hashFiles('go.mod', '**/go.sum') }}
        restore-keys: ${{ matrix.job }}-${{ runner.arch }}-go${{ steps.go.outputs.go-version }}-
    # Root, because some tests need namespaces, users and packages.
    - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run ${{ matrix.steps }}
    - name: Let the cache be saved
      if: always()
      run: sudo chown -R "$(id -u):$(id -g)" ~/go ~/.cache
