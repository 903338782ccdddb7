version: 2
updates:
  - package-ecosystem: npm
    directories: [/, /docs/.vitepress]
    schedule:
      interval: weekly
    # A compromised version is usually withdrawn within days. Security updates do not wait.
    cooldown:
      default-days: 7
    groups:
      compatible:
        update-types: [minor, patch]
    ignore:
      - dependency-name: millrace
      - dependency-name: '@millrace/*'
      # Later versions are slower: see packages/core/records/src/crc.ts.
      - dependency-name: '@node-rs/crc32'
      # The types stay at the version of Node that runs the sources.
      - dependency-name: '@types/node'
        update-types: ['version-update:semver-major']
  - package-ecosystem: github-actions
    directory: /
    schedule:
      interval: weekly
    cooldown:
      default-days: 7
    groups:
      actions:
        patterns: ['*']
  - package-ecosystem: docker
    directory: /deploy
    schedule:
      interval: monthly
