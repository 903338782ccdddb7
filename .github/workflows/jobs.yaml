name: Jobs

on:
  workflow_call:
    inputs:
      level:
        description: The script in .ci, either run or full
        type: string
        required: true
      jobs:
        description: The jobs of that script, as a JSON array
        type: string
        required: true

permissions:
  contents: read

jobs:
  job:
    name: ${{ matrix.job }}
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    strategy:
      fail-fast: false
      matrix:
        job: ${{ fromJSON(inputs.jobs) }}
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
          key: millrace-tests-${{ matrix.job }}-${{ hashFiles('scripts/setup/*', 'packages/verify/test-servers/servers/*') }}
      - run: '".ci/$LEVEL" "$JOB"'
        env:
          LEVEL: ${{ inputs.level }}
          JOB: ${{ matrix.job }}
