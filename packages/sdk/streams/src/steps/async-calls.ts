import { Row, Tombstone } from '../row.ts'
import type { PendingWork, StepContext } from '../task/step-context.ts'

export interface AsyncCalls {
  /** Returns a result for each row, in their order. */
  readonly call: (rows: readonly Row[]) => Promise<readonly unknown[]>
  /** The maximum number of concurrent calls. */
  readonly concurrency: number
  /** Whether results are emitted in input order. */
  readonly isOrdered: boolean
  readonly timeoutMs: number
  /** The maximum number of rows per call. A partial batch is sent after `maxWaitMs`. */
  readonly maxBatch: number
  readonly maxWaitMs: number
}

/**
 * Limits the number of queued calls to this multiple of the concurrency. A commit must wait for all queued calls, so a
 * long queue would delay it.
 */
const MAX_ROUNDS = 16

/** A call counts as a straggler once its duration exceeds the typical duration by this factor. */
const STRAGGLER_FACTOR = 4
/** The weight of the latest call in the moving average of call durations. */
const SMOOTHING = 0.1

/** Rows that share a call. */
interface Batch {
  readonly rows: Row[]
  readonly done: (() => void)[]
  /** Emits the results; null until the call has completed. */
  finish: (() => void) | null
}

/** Calls an asynchronous function for each row, or for batches of them. */
export class AsyncOperator {
  private readonly calls: AsyncCalls
  private readonly pending: PendingWork
  private readonly emit: (row: Row) => void
  /** Batches whose results have not been emitted, in the order of their rows. */
  private readonly batches: Batch[] = []
  /** The batches that are waiting for a free call slot. */
  private readonly ready: Batch[] = []
  /** The batch that takes the next row. */
  private filling: Batch | null = null
  private cancelWait: (() => void) | null = null
  /** The running calls with their start times, the oldest first. */
  private readonly running = new Map<Batch, number>()
  /** A moving geometric mean of the durations, which a few slow calls hardly change. */
  private typicalMs: number | null = null

  constructor(context: StepContext, calls: AsyncCalls) {
    this.calls = calls
    this.pending = context.pending
    this.emit = context.output()
    this.pending.onDrain(() => this.close(this.filling))
    this.pending.reportStraggler(() => this.stragglerSince())
    this.pending.limit(() => this.ready.length >= MAX_ROUNDS * calls.concurrency)
  }

  readonly receive = (row: Row): void => {
    const batch = this.filling ?? this.open()
    batch.rows.push(row)
    batch.done.push(this.pending.begin(row))
    if (batch.rows.length >= this.calls.maxBatch) this.close(batch)
  }

  private stragglerSince(): number {
    const [since = Infinity] = this.running.values()
    const isSlow = this.pending.now() - since > STRAGGLER_FACTOR * (this.typicalMs ?? 0)
    return isSlow && this.running.size < this.calls.concurrency ? since : Infinity
  }

  private open(): Batch {
    const batch: Batch = { rows: [], done: [], finish: null }
    this.filling = batch
    this.batches.push(batch)
    if (this.calls.maxBatch > 1) this.cancelWait = this.pending.after(this.calls.maxWaitMs, () => this.close(batch))
    return batch
  }

  /** Closes the batch to further rows. */
  private close(batch: Batch | null): void {
    if (batch === null || batch !== this.filling) return
    this.filling = null
    this.cancelWait?.()
    this.cancelWait = null
    this.ready.push(batch)
    this.startNext()
  }

  private startNext(): void {
    while (this.running.size < this.calls.concurrency && this.ready.length > 0)
      void this.run(this.ready.shift() as Batch)
  }

  private async run(batch: Batch): Promise<void> {
    const startedAt = this.pending.now()
    this.running.set(batch, startedAt)
    const outcomes = await this.outcomes(batch.rows)
    if (this.pending.hasEnded()) return
    this.running.delete(batch)
    const ms = Math.max(1, this.pending.now() - startedAt)
    this.typicalMs = (this.typicalMs ?? ms) ** (1 - SMOOTHING) * ms ** SMOOTHING
    batch.finish = () => {
      for (const [index, row] of batch.rows.entries())
        this.pending.deliver(() => {
          this.pending.resume(row, outcomes[index] as () => void)
          if (index === batch.rows.length - 1) for (const done of batch.done) done()
        })
    }
    if (!this.calls.isOrdered) this.finish(batch)
    else for (let first = this.batches[0]; first?.finish; first = this.batches[0]) this.finish(first)
    this.startNext()
  }

  private finish(batch: Batch): void {
    this.batches.splice(this.batches.indexOf(batch), 1)
    batch.finish?.()
  }

  /**
   * Calls the user's function for a batch of rows. Returns one callback per row, which emits the row's result or throws
   * its error. A failed batch is retried row by row, so that one bad row cannot fail the others.
   */
  private async outcomes(rows: readonly Row[]): Promise<(() => void)[]> {
    try {
      // A tombstone needs no call, but keeps its place among the results.
      const called = rows.filter((row) => !(row instanceof Tombstone))
      const results = (called.length === 0 ? [] : await this.withTimeout(called)).values()
      return rows.map((row) => {
        const result = row instanceof Tombstone ? null : results.next().value
        return () => this.emit(row instanceof Tombstone ? row : new Row(row.key, result, row))
      })
    } catch (error) {
      if (rows.length > 1) return this.oneByOne(rows)
      return rows.map(() => () => {
        throw error
      })
    }
  }

  /** Retries the rows one at a time, so that `concurrency` is not exceeded. */
  private async oneByOne(rows: readonly Row[]): Promise<(() => void)[]> {
    const outcomes: (() => void)[] = []
    for (const row of rows) if (!this.pending.hasEnded()) outcomes.push(...(await this.outcomes([row])))
    return outcomes
  }

  private async withTimeout(rows: readonly Row[]): Promise<readonly unknown[]> {
    const { call, timeoutMs } = this.calls
    let cancel: (() => void) | undefined
    try {
      return await new Promise((resolve, reject) => {
        const fail = (ms: number, hint = ''): void => reject(new Error(`no result after ${ms} ms${hint}`))
        if (timeoutMs < Infinity) cancel = this.pending.after(timeoutMs, () => fail(timeoutMs))
        else cancel = this.pending.watch((ms) => fail(ms, ': set a `timeout` on the step, which can also be longer'))
        call(rows).then(resolve, reject)
      })
    } finally {
      cancel?.()
    }
  }
}
