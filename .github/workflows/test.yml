name: Test
on:
  push:
    branches: [main]
  pull_request:
permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        # Delete "untried" from a row once it has passed. Until then, its failure blocks nothing.
        include:
          - {os: ubuntu-latest, command: make test}
          - {os: macos-latest, command: make test, untried: true}
          - {os: windows-latest, command: go test -short -timeout 25m ./..., untried: true}
    runs-on: ${{ matrix.os }}
    continue-on-error: ${{ matrix.untried == true }}
    timeout-minutes: 40
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - uses: actions/setup-go@v6
        with:
          go-version: stable
          cache-dependency-path: "**/go.sum"
      - run: ${{ matrix.command }}
      - name: The README's command deploys once
        if: ${{ !cancelled() && runner.os == 'macOS' }}
        shell: zsh -e {0}
        run: |
          for attempt in 1 2; do
            CI=false go run ./cmd/pawl run --dev --kind deploy --key release-1.4 --details '{"to": "staging"}' --for ci -- echo deploying
          done > "$RUNNER_TEMP/output"
          test "$(cat "$RUNNER_TEMP/output")" = deploying

  # Together, these are the Makefile's STAGES.
  rest:
    strategy:
      fail-fast: false
      matrix:
        targets:
          - check windows/amd64 newest-go demo
          - setup compile databases libraries
          - setup remaining routers
          - setup race race-selection
          - simulation-seeds generated
    uses: ./.github/workflows/make.yml
    with:
      targets: ${{ matrix.targets }}
