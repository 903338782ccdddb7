import type { CopyStatus } from '@millrace/migration'

/** What `/migration` answers. */
export interface MigrationView {
  readonly node: number
  /** Why this node does not copy what it should, or cannot follow groups and settings; null if nothing is wrong. */
  readonly problem: string | null
  /** The partitions that this node leads and copies. */
  readonly copies: readonly CopyStatus[]
}
