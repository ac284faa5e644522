# macOS and Windows. .ci/run and make nightly need Linux.
name: Other systems

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: systems-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  macos:
    runs-on: macos-15
    timeout-minutes: 45
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
    - run: make install PREFIX="$RUNNER_TEMP" && "$RUNNER_TEMP/bin/kuberelay" version
    - run: make test ARGS="-tags=slow -count=1"

  windows:
    runs-on: windows-2025
    timeout-minutes: 30
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
    - run: go build -o bin/kuberelay.exe ./cmd/kuberelay
    - run: go test -count=1 -v ./test/windows
      env:
        KUBERELAY_WINDOWS_BINARY: ${{ github.workspace }}\bin\kuberelay.exe
