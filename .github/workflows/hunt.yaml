name: Hunt

on:
  schedule:
    - cron: '43 4 * * *'
  workflow_dispatch:

permissions:
  contents: read

jobs:
  hunt:
    uses: ./.github/workflows/jobs.yaml
    with:
      level: hunt
      jobs: '["fresh", "planted"]'
      minutes: 240
