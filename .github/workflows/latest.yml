# Importers who run "go get -u" build with newer dependencies than go.mod names.
name: Latest dependencies

on:
  schedule:
    - cron: "43 4 * * 1"
  workflow_dispatch:

permissions:
  contents: read

jobs:
  build:
    runs-on: ubuntu-latest
    timeout-minutes: 45
    defaults:
      run:
        shell: bash # with pipefail
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache: false
      - name: Upgrade the direct dependencies
        run: |
          go list -m -f '{{if not (or .Main .Indirect)}}{{.Path}}@upgrade{{end}}' all | xargs go get
          go mod tidy
          git diff go.mod
      - run: go build ./...
      - run: go vet ./... # also compiles the tests
