packages:
  - packages/cli
  - packages/*/*
  - test-e2e
linkWorkspacePackages: true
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
