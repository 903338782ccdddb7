/** A mutation testing target. Its globs are relative to the repository root. */
export interface Target {
  /** The source files to mutate. `!` excludes files. */
  readonly mutate: readonly string[]
  /**
   * The test files. Together they should take only about a second, because each surviving mutant runs every test that
   * covers it.
   */
  readonly tests: readonly string[]
}

export const TARGETS: Readonly<Record<string, Target>> = {
  raft: {
    mutate: ['packages/cluster/raft/src/*.ts'],
    tests: ['packages/cluster/raft/test/*.test.ts', 'scripts/mutation/raft-seeds.ts'],
  },
  replication: {
    mutate: ['packages/cluster/replication/src/*.ts'],
    tests: ['packages/cluster/replication/test/*.test.ts', 'scripts/mutation/replication-seeds.ts'],
  },
  storage: {
    mutate: ['packages/cluster/storage/src/log/{offsets,segment-store,truncation-state}.ts'],
    tests: ['packages/cluster/storage/test/log/{offsets,segment-store,truncation-state}.test.ts'],
  },
}
