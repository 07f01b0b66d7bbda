# Compares this commit with every release. make.yml fetches the whole history, and fails if a release is missing.
name: Compatibility
on:
  workflow_call:
permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 10
    outputs:
      targets: ${{ steps.list.outputs.targets }}
    steps:
      - uses: actions/checkout@v6
        with: {persist-credentials: false}
      - id: list
        shell: bash # with pipefail
        run: make --silent released-jobs | jq --raw-input --raw-output '"targets=\(split(" "))"' >> "$GITHUB_OUTPUT"

  test:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        target: ${{ fromJSON(needs.list.outputs.targets) }}
    uses: ./.github/workflows/make.yml
    with:
      targets: ${{ matrix.target }}
      cache: released # a cache for each release would evict those of the other workflows
