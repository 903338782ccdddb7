import { setTimeout as sleep } from 'node:timers/promises'
import { type Database, type Selection, SetupError } from '../database/database.ts'
import type { OpenTransaction } from '../database/open-transactions.ts'
import { isTimestampMode, type SourceConfig } from './source-config.ts'
import type { TransactionWaits } from './transaction-waits.ts'

/** How long a transaction may delay rows before the status warns about it. */
const LONG_MS = 60_000

interface Known {
  /** The value below which the transaction has no rows, or null if that is unknown. */
  readonly floor: bigint | null
  readonly sinceMs: number
}

/**
 * Finds the timestamp or incrementing value below which no open transaction can still commit a row. A poll must not
 * read beyond it, or the position would pass such a row.
 *
 * A transaction that was not open at the previous poll can have only values from after that poll. So the start times
 * of transactions, which PostgreSQL hides from other users, only make the horizon more exact.
 */
export class Horizon {
  /** What the task status says about open transactions, or null if they do not matter. */
  note: string | null = null
  private readonly selection: Selection
  private readonly config: SourceConfig
  private readonly isTime: boolean
  private readonly waits: TransactionWaits
  private known = new Map<string, Known>()
  private previous: bigint | null = null

  constructor(selection: Selection, config: SourceConfig, waits: TransactionWaits) {
    this.waits = waits
    this.selection = selection
    this.config = config
    this.isTime = isTimestampMode(config)
  }

  /**
   * Returns the horizon, or null if no row is safe to read. `current` is the database's time in milliseconds, or the
   * highest incrementing value. It must have been read before this call.
   */
  async advance(database: Database, current: bigint): Promise<bigint | null> {
    if (!this.config['open.transactions.wait'] || (current === this.previous && this.known.size === 0)) return current
    this.note = null
    const open = await this.lasting(database)
    this.waits.update(open)
    this.known = new Map(open.map((one) => [one.id, this.known.get(one.id) ?? this.discover(one, current)]))
    this.previous = current
    let horizon: bigint | null = current
    for (const { id, name } of open) {
      const { floor, sinceMs } = this.known.get(id) as Known
      const isLong = Date.now() - sinceMs > LONG_MS
      if (horizon !== null && (floor === null || floor < horizon)) {
        horizon = floor
        this.note = `${isLong ? 'warning: ' : ''}newer rows wait for ${name} to end`
      }
    }
    return horizon
  }

  private discover({ id, ageMs, isRecovered }: OpenTransaction, current: bigint): Known {
    const start = this.isTime && ageMs !== null ? current - BigInt(ageMs) : null
    return { floor: isRecovered ? null : (start ?? this.previous), sinceMs: this.waits.sinceMs.get(id) as number }
  }

  /** Returns the transactions that are open now, except new ones that end within a moment. */
  private async lasting(database: Database): Promise<readonly OpenTransaction[]> {
    let open = await this.list(database)
    for (const ms of this.waits.pausesMs) {
      if (open.every(({ id }) => this.waits.sinceMs.has(id))) break
      await sleep(ms)
      const left = new Set((await this.list(database)).map(({ id }) => id))
      open = open.filter(({ id }) => left.has(id))
    }
    return open
  }

  private async list(database: Database): Promise<readonly OpenTransaction[]> {
    const { 'timestamp.column.name': times, 'incrementing.column.name': number } = this.config
    const open = await database.openTransactions(this.selection, this.isTime ? times : [number])
    // Any other transaction can take only higher numbers from now on, but PostgreSQL has already fixed its `now()`.
    if (!('hiddenBecause' in open)) return open.filter(({ hasWritten }) => hasWritten || this.isTime)
    if (this.isTime && this.config['timestamp.delay.interval.ms'] > 0) return []
    const fix = this.isTime
      ? 'set timestamp.delay.interval.ms higher than the duration of the longest transaction'
      : 'set open.transactions.wait=false if rows commit in the order of their numbers'
    throw new SetupError(
      `Rows that commit late would be missed: open transactions are not visible, because ${open.hiddenBecause}. Change that, or ${fix}.`,
    )
  }
}
