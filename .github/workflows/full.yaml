name: Full CI

on:
  schedule:
    - cron: '17 2 * * *'
  workflow_dispatch:
  workflow_call:

permissions:
  contents: read

jobs:
  full:
    uses: ./.github/workflows/jobs.yaml
    with:
      level: full
      jobs: '["test", "lint", "site", "seeds", "slow", "processes", "connectors", "chaos", "features", "containers", "kubernetes"]'
