import type { SourceContext } from '@millrace/connect'
import type { OpenTransaction } from '../database/open-transactions.ts'
import type { SourceConfig } from './source-config.ts'

/** The pauses in which short transactions can end, so that they do not delay rows by a whole poll interval. */
const PAUSES_MS = [5, 20]

/** The waits for open transactions. All tables of a task share them, so that each transaction is waited for once. */
export class TransactionWaits {
  /** Empty if pausing for every table would delay rows longer than the next poll does. */
  readonly pausesMs: readonly number[]
  /** When each open transaction began, by its ID. */
  sinceMs: ReadonlyMap<string, number> = new Map()

  constructor(context: SourceContext<SourceConfig>, tableCount: number) {
    const othersMs = (tableCount - 1) * PAUSES_MS.reduce((sum, ms) => sum + ms)
    this.pausesMs = othersMs < context.config['poll.interval.ms'] ? PAUSES_MS : []
  }

  /** Starts the waits for these transactions, and forgets all others. */
  update(open: readonly OpenTransaction[]): void {
    const startMs = ({ isRecovered, ageMs }: OpenTransaction): number => Date.now() - (isRecovered ? 0 : (ageMs ?? 0))
    this.sinceMs = new Map(open.map((one) => [one.id, this.sinceMs.get(one.id) ?? startMs(one)]))
  }
}
