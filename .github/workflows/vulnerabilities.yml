# govulncheck fails when a vulnerability is published. That is no regression, so it is not in nightly.yml.
name: Vulnerabilities

on:
  schedule:
  - cron: '17 2 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  vulnerabilities:
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    steps:
    - uses: actions/checkout@v7
      with:
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true
    - run: make suite NAME=vulncheck
