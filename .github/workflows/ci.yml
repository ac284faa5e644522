# Everything that has to hold before a merge: .ci/run, as anyone can run it.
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
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
    - uses: actions/checkout@v6
      with:
        fetch-depth: 0 # tests build earlier releases
        persist-credentials: false
    - uses: actions/setup-go@v6
      with:
        go-version: '1.26'
        check-latest: true
        cache: false # of the main module alone; the next step's has all of them
    - uses: mamba-org/setup-micromamba@v2 # for older versions of Kubernetes, and actionlint
    - uses: actions/cache@v5
      with:
        # The last is the lab's: etcd, kube-apiserver, kubectl and kwok.
        path: |
          ~/go/pkg/mod
          ~/.cache/go-build
          ~/.cache/golangci-lint
          ~/.cache/kuberelay-lab
        key: ci-${{ runner.os }}-${{ runner.arch }}-${{ hashFiles('go.mod', '**/go.sum') }}
        restore-keys: ci-${{ runner.os }}-${{ runner.arch }}-
    # Root, because some tests need namespaces, users and packages.
    - run: sudo env "PATH=$PATH" "HOME=$HOME" .ci/run
    - name: Let the cache be saved
      if: always()
      run: sudo chown -R "$(id -u):$(id -g)" ~/go ~/.cache
