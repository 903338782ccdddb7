packages:
  - packages/cli
  - packages/*/*
  - examples/*
  - test-e2e
linkWorkspacePackages: true
# The example depends on `millrace`, as a user's project does. Here it gets the command line's sources instead of a build.
overrides:
  millrace-shop>millrace: link:packages/cli
# No dependency may run an install script: nothing is compiled or downloaded besides the registry's packages.
allowBuilds:
  classic-level: false
  protobufjs: false
  cpu-features: false
  ssh2: false
  '@parcel/watcher': false
  unrs-resolver: false
# Tests of a package may use another one that depends on it. `scripts/layers.ts` finds cycles in the source.
ignoreWorkspaceCycles: true
