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
  run:
    uses: ./.github/workflows/jobs.yaml
    with:
      level: run
      jobs: '["test", "lint", "seeds", "releases", "packages", "parts", "containers"]'

  # The sources need Node 24 or later, so the supported versions are tested with the packed libraries.
  smoke:
    runs-on: ${{ matrix.os }}
    timeout-minutes: 20
    strategy:
      fail-fast: false
      matrix:
        os: [ubuntu-24.04, windows-2025, macos-15]
        node: ['22.15.0', '24', latest]
    defaults:
      run:
        shell: bash
    steps:
      - uses: actions/checkout@v7
        with:
          persist-credentials: false
      - uses: actions/setup-node@v7
        with:
          node-version: ${{ matrix.node }}
          package-manager-cache: false
      - run: npm run pack:packages -- "$RUNNER_TEMP/smoke"
      - run: cp test-e2e/test/programs/first-program.ts "$RUNNER_TEMP/smoke/program.mts"
      - working-directory: ${{ runner.temp }}/smoke
        run: |
          npm init --yes
          npm install --ignore-scripts ./*.tgz typescript@5 @types/node@22
          npx millrace --version
          npx tsc --strict --skipLibCheck --target es2022 --module nodenext program.mts
          node program.mjs | grep 'read 20 orders'
