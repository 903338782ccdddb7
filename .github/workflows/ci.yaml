name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: ${{ github.event_name == 'pull_request' }}

jobs:
  ci:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v5
        with:
          # The upgrade tests run released commits.
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-node@v5
        with:
          node-version: 24
          package-manager-cache: false
      # Maven, Helm, Chromium and a Docker engine come with the runner.
      - uses: actions/setup-java@v5
        with:
          distribution: temurin
          java-version: 17
      # Tests install further versions of the databases with it.
      - uses: mamba-org/setup-micromamba@v2
      - uses: actions/cache@v4
        with:
          path: |
            ~/.cache/millrace-tests
            ~/.m2/repository
          key: millrace-tests-${{ runner.os }}-${{ hashFiles('scripts/setup/*', 'packages/verify/test-servers/servers/*') }}
      - run: .ci/run
