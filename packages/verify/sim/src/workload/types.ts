import type { Ledger, Operation } from '@millrace/history-checker'
import type { AdminRequest } from './administrator.ts'

/** The clients of a run, each on a host of its own, and the history of their operations. */
export interface Workload {
  readonly history: readonly Operation[]
  start(): void
  /** Adds an operation of another client to the history, and checks it when it has ended. */
  begun(operation: Operation): void
  ended(operation: Operation): void
  /** Starts no new operations, and calls `done` when all have ended. */
  quiesce(done: () => void): void
  /** New clients read everything from the log start. Their polls are added to the history. */
  readAll(done: () => void): void
  /** Requests an unclean leader election for a partition. */
  elect(topic: string, partition: number): void
  /** Sends the requests of an operator, each after the one before has ended. `next` returns null while there is nothing to do. */
  operate(next: () => AdminRequest | null): void
  /** Describes which group makes no progress, or returns null if since then every group has committed offsets for all partitions that its members read. */
  lagging(sinceUs: number): string | null
  /** A node has logged a warning or an error. */
  warned?(text: string): void
  /** The transactions of the run; null if it has none. They are not in the history. */
  readonly ledger: Ledger | null
  /** The operations on topics that are deleted and created again; null if the run has none. It is not in the history. */
  readonly recurring: {
    readonly names: readonly string[]
    readonly history: readonly Operation[]
    pathCounts(): Readonly<Record<string, number>>
  } | null
  /** The number of successful operations. */
  readonly progress: number
}
