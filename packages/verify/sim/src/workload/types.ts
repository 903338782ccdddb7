import type { Ledger, Operation } from '@millrace/history-checker'
import type { AdminRequest } from './administrator.ts'

/** The clients of a run, each on a host of its own, and the history of their operations. */
export interface Workload {
  readonly history: readonly Operation[]
  start(): void
  /** Adds an external client's operation to the history. The operation is checked when it ends. */
  begun(operation: Operation): void
  ended(operation: Operation): void
  /** Starts no new operations, and calls `done` when all have ended. */
  quiesce(done: () => void): void
  /** Reads every log from its start with new clients, and adds their polls to the history. */
  readAll(done: () => void): void
  /** Requests an unclean leader election for a partition. */
  elect(topic: string, partition: number): void
  /** Sends an operator's requests one at a time. `next` returns null while there is nothing to do. */
  operate(next: () => AdminRequest | null): void
  /**
   * Describes a group that has made no progress since `sinceUs`. Returns null if every group has since committed an
   * offset for each partition that it reads.
   */
  lagging(sinceUs: number): string | null
  /** Called when a node logs a warning or an error. */
  warned?(text: string): void
  /** The run's transactions, which are tracked separately from `history`. Null if the run has no transactions. */
  readonly ledger: Ledger | null
  /** The operations on repeatedly recreated topics, or null if the run has none. They are not part of `history`. */
  readonly recurring: {
    readonly names: readonly string[]
    readonly history: readonly Operation[]
    pathCounts(): Readonly<Record<string, number>>
  } | null
  /** The number of successful operations. */
  readonly progress: number
}
