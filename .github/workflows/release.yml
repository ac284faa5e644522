# A tag such as v1.2.3 becomes a release, if its commit passes CI and the changelog has its
# section. What is built cannot write to the repository, and what can write to it builds nothing.
name: Release

on:
  push:
    tags: ['v[0-9]*']

permissions: {}

concurrency:
  group: release-${{ github.ref }}

jobs:
  ci:
    permissions:
      contents: read
    uses: ./.github/workflows/ci.yml

  build:
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
    steps:
    - uses: actions/checkout@v7
      with:
        fetch-depth: 0
        persist-credentials: false
    - uses: actions/setup-go@v7
      with:
        go-version: '1.27'
        check-latest: true # the newest patch, with its security fixes; go.mod names the oldest
        cache: false # a release is built from its source alone
    - run: hack/release-notes.sh "$GITHUB_REF_NAME" >"$RUNNER_TEMP/notes.md"
    - run: make release
    - uses: actions/upload-artifact@v7
      with:
        name: notes
        path: ${{ runner.temp }}/notes.md
        if-no-files-found: error
    - uses: actions/upload-artifact@v7
      with:
        name: release
        path: dist/release/
        if-no-files-found: error

  publish:
    needs: [ci, build]
    runs-on: ubuntu-24.04
    timeout-minutes: 10
    permissions:
      contents: write # the release
      id-token: write # the identity that signs the attestation
      attestations: write
    steps:
    - uses: actions/download-artifact@v8
      with:
        name: release
        path: release
    - uses: actions/download-artifact@v8
      with:
        name: notes
    - run: sha256sum --check --strict SHA256SUMS
      working-directory: release
    - uses: actions/attest-build-provenance@v4
      with:
        subject-checksums: release/SHA256SUMS
    - name: Publish it
      env:
        GH_TOKEN: ${{ github.token }}
        GH_REPO: ${{ github.repository }}
        TAG: ${{ github.ref_name }}
      run: |
        case $TAG in *-*) prerelease=true ;; *) prerelease=false ;; esac
        gh release create "$TAG" release/* --verify-tag --title "kuberelay $TAG" --prerelease="$prerelease" --notes-file notes.md
