import { errorMessage, pluralize } from '@millrace/base'
import type { SourceContext, SourcePosition, SourceRemoval, TableComparison } from '@millrace/connect'
import { type ChunkSource, type DescribedTable, TableLocked } from './chunks.ts'
import type { SnapshotConfig } from './config.ts'
import { type ChunkRequest, type ClosedWindow, IncrementalSnapshot, type RowKey } from './incremental-snapshot.ts'
import { createFilter } from './names.ts'
import { RepairRequests } from './repair-requests.ts'
import { wantsRows } from './snapshots.ts'
import { leavesSurplus, type Reason, type TableStates } from './table-states.ts'

/** The database's part of a repair. A chunk must reflect all changes that were streamed, or say which it may miss. */
export interface RepairSource extends Pick<ChunkSource, 'describe' | 'readChunk'> {
  /** The names of the captured tables. */
  tables(): Promise<readonly string[]>
  /** Returns a predicate that becomes true when streaming has passed the current end of the log. */
  markLog(): Promise<() => boolean>
  /** Rejects with the reason if a repair would be premature. */
  check?(reasons: readonly Reason[]): Promise<void>
}

/** What a connector must write for its repairs, followed by its current offset. */
export interface RepairStep {
  readonly window?: ClosedWindow
  /** A table without a key. The connector writes a truncate event, and then all rows as of one log position. */
  readonly reloaded?: string
  readonly offsets: readonly (SourcePosition | SourceRemoval)[]
}

export interface RepairsDeps {
  readonly context: Pick<SourceContext<SnapshotConfig>, 'config' | 'log' | 'signal' | 'compare' | 'offsets'>
  readonly states: TableStates
  readonly source: RepairSource
}

/** The steps of one repair. A number is the time to wait before the next step, while streaming continues. */
type Steps<Result = void> = AsyncGenerator<Omit<RepairStep, 'offsets'> | number, Result, void>

interface Job {
  readonly table: string
  readonly markId: string
  readonly reasons: readonly Reason[]
}

/** The time after a table's repair. */
interface Pause {
  readonly untilMs: number
  readonly backoffMs: number
  /** The earliest time of a repair whose only reason is a cascade. */
  readonly cascadeMs: number
  /** The ID of a mark that no further repair can end. */
  readonly settledId?: string
}

const IDLE_MS = 1_000
const WAIT_MS = 50
const LOCKED_MS = 3_000
const LOCKED_ATTEMPTS = 20
const MANY_ROWS = 1_000
/** After a repair, its table rests this many times as long as it took. Events in between share the next repair. */
const PAUSE_FACTOR = 2
/** Cascades recur in normal operation. On average, their comparisons read this many rows and records a second. */
const CASCADE_ROWS_PER_SECOND = 2_000
/** Each comparison connects and reads the catalog, which counts as this many rows. */
const OVERHEAD_ROWS = 10_000
const MAX_BACKOFF_MS = 300_000
const SKIPS_TRUNCATES = 'skipped.operations contains t'
const SHORTENED =
  'retention has deleted records, so sinks may keep rows for which no delete event was written. Remove those, set cleanup.policy=compact, and run millrace connector verify --repair'

/**
 * Makes the topics that `TableStates` has marked equal to their tables again, one at a time and while streaming
 * continues:
 *
 * 1. The worker compares the table with its topic, as `millrace connector verify` does.
 * 2. The connector's own keys that only the topic has get delete events. They come first, because in a sink they may
 *    hold a unique value that another row needs.
 * 3. The missing and changed rows are read in chunks. A chunk is held back until streaming has passed the end that the
 *    log had after the read, and rows that change meanwhile are dropped from it.
 *
 * The mark is all that is stored. After a restart, a new comparison finds what is left to do.
 */
export class Repairs {
  /** Holds the current chunk. The connector must notify it of transactions, changed rows and altered tables. */
  readonly snapshot: IncrementalSnapshot
  private readonly deps: RepairsDeps
  private readonly requests: RepairRequests
  private readonly stopController = new AbortController()
  private steps: Steps | null = null
  private dueMs = 0
  private requestsDueMs = 0
  private progress = ''
  /** The rows and records that the current repair has read. */
  private readCount = 0
  private readonly pauses = new Map<string, Pause>()

  constructor(deps: RepairsDeps) {
    this.deps = deps
    this.snapshot = new IncrementalSnapshot({}, deps.context.log)
    this.requests = new RepairRequests(deps.context)
  }

  /** How long the next step can wait if no changes arrive. */
  get waitMs(): number {
    return Math.min(IDLE_MS, Math.max(0, this.dueMs - performance.now()))
  }

  /** A suffix for the task status that says how far the current repair is. */
  get status(): string {
    return this.progress && `; ${this.progress}`
  }

  /** Runs the next step if it is due. Call this between transactions, when all records have been returned. */
  async step(): Promise<RepairStep | null> {
    const now = performance.now()
    if (now < this.dueMs) return null
    let offsets: RepairStep['offsets'] = []
    const { states } = this.deps
    const { version } = states
    if (now >= this.requestsDueMs) {
      this.requestsDueMs = now + IDLE_MS
      // A truncate event ends a mark, so it is set again until the request is served.
      for (const table of await this.requests.openTables())
        if (!states.reasonsOf(table).includes('requested')) states.mark(table, 'requested')
      offsets = this.requests.report(this.progress)
    }
    this.steps ??= this.repairNext()
    const next = await this.steps.next()
    if (next.done === true) this.steps = null
    const value = next.done === true ? 0 : next.value
    this.dueMs = typeof value === 'number' ? performance.now() + value : 0
    if (typeof value !== 'number') return { ...value, offsets }
    return offsets.length > 0 || states.version !== version ? { offsets } : null
  }

  /** Reports the rows that the connector has written for a `reloaded` table, so that they count for the pace. */
  onReloaded(rows: number): void {
    this.readCount += rows
  }

  async close(): Promise<void> {
    this.stopController.abort()
    await this.steps?.return().catch(() => undefined)
  }

  private async *repairNext(): Steps {
    const { pauses, requests } = this
    const { states } = this.deps
    const startMs = performance.now()
    for (const [table, { untilMs, cascadeMs }] of pauses)
      if (Math.max(untilMs, cascadeMs) < startMs && states.markId(table) === '') pauses.delete(table)
    const isCascade = (name: string): boolean => this.isCascade(name)
    const isDue = (name: string): boolean => {
      const { untilMs = 0, cascadeMs = 0, settledId } = pauses.get(name) ?? {}
      const dueMs = Math.max(untilMs, isCascade(name) ? cascadeMs : 0)
      return requests.has(name) || (dueMs <= startMs && states.reasonsOf(name, settledId).length > 0)
    }
    const table = states.repairable.find(isDue)
    if (table === undefined) {
      yield IDLE_MS
      return
    }
    const [markId, ended] = [states.markId(table), requests.begin(table)]
    // The tables with recent cascades share the rate.
    const isResting = (name: string): boolean => (pauses.get(name)?.cascadeMs ?? 0) > startMs
    const sharers = isCascade(table)
      ? new Set([...states.repairable.filter(isCascade), ...pauses.keys().filter(isResting)]).size
      : 0
    let pause: Pick<Pause, 'backoffMs' | 'settledId'> = { backoffMs: IDLE_MS }
    this.readCount = 0
    try {
      if (yield* this.repair({ table, markId, reasons: states.reasonsOf(table) })) states.onRepaired(table, markId)
    } catch (error) {
      this.deps.context.signal.throwIfAborted()
      states.onRepairFailed(table, errorMessage(error))
      const backoffMs = Math.min(MAX_BACKOFF_MS, 2 * (pauses.get(table)?.backoffMs ?? IDLE_MS))
      pause = error instanceof KeptRows ? { ...pause, settledId: markId } : { backoffMs }
    }
    const endMs = performance.now()
    const untilMs = endMs + Math.max(pause.backoffMs, PAUSE_FACTOR * (endMs - startMs))
    const cascadeMs = endMs + (1_000 * sharers * (OVERHEAD_ROWS + this.readCount)) / CASCADE_ROWS_PER_SECOND
    pauses.set(table, { ...pause, untilMs, cascadeMs })
    this.snapshot.skip()
    this.progress = ''
    ended()
  }

  /** Whether only cascades call for a table's repair, because earlier ones have done all they can for the rest. */
  private isCascade(table: string): boolean {
    return this.deps.states.reasonsOf(table, this.pauses.get(table)?.settledId).join() === 'cascaded'
  }

  /** Returns false if the connector finishes the repair. */
  private async *repair(job: Job): Steps<boolean> {
    const { context, source, states } = this.deps
    const { table, markId, reasons } = job
    if (!(await source.tables()).includes(table)) return true
    await source.check?.(reasons)
    const described = yield* whenUnlocked(() => source.describe(table))
    const skipsTruncates = context.config['skipped.operations']?.includes('t') === true
    if (described.table.key.length === 0) {
      if (skipsTruncates) throw new KeptRows(SKIPS_TRUNCATES)
      yield { reloaded: table }
      return false
    }
    await using comparison = yield* this.compare(job)
    const { surplus, foreign } = comparison.counts
    const keepsSurplus = surplus > 0 && skipsTruncates && !reasons.includes('requested')
    // Only a truncate event removes the rows without a key, such as those of a table that was dropped.
    const mayBeOwn = reasons.some((reason) => leavesSurplus(reason) && reason !== 'cascaded' && reason !== 'requested')
    const truncates = comparison.hasKeylessRows && mayBeOwn && !skipsTruncates && this.wantsMissing(job)
    if (truncates) states.addReason(table, markId, 'outdated')
    if (!keepsSurplus) yield* this.deleteSurplus(comparison, described, job)
    if (truncates) yield { window: { path: described.table.path, events: described.events, rows: [], truncates } }
    yield* this.rereadDifferences(comparison, job)
    states.endReason(table, markId, 'outdated')
    if (keepsSurplus) throw new KeptRows(SKIPS_TRUNCATES)
    if (foreign > 0)
      throw new KeptRows(
        `another writer may own ${pluralize(foreign, 'key')} that the table lacks. If there is none, run millrace connector verify --repair`,
      )
    if (comparison.isShortened && !reasons.includes('requested') && reasons.some(leavesSurplus))
      throw new KeptRows(SHORTENED)
    context.log.info({ table, reasons, ...comparison.counts }, 'a topic was repaired')
    return true
  }

  private async *compare(job: Job): Steps<TableComparison> {
    const { context, states } = this.deps
    const { table, markId, reasons } = job
    const onProgress = (count: number): void => {
      this.readCount = count
      this.progress = `comparing ${table} with its topic (${count} rows and records read)`
    }
    onProgress(0)
    const signal = AbortSignal.any([context.signal, this.stopController.signal])
    const ownsAllKeys = reasons.includes('requested')
    // Any other reason can have left differences that the request does not list.
    const keyHashes = ownsAllKeys && reasons.length === 1 ? this.requests.keyHashes(table) : null
    const comparing = context.compare(table, { signal, ownsAllKeys, keyHashes, onProgress })
    const state = { isSettled: false, isTaken: false }
    void Promise.allSettled([comparing]).then(() => (state.isSettled = true))
    try {
      while (!state.isSettled) yield WAIT_MS
      state.isTaken = true
      return await comparing
    } catch (error) {
      // A read of all rows needs no comparison.
      if (!(reasons.includes('unread') || reasons.includes('outdated')) || !this.wantsMissing(job)) throw error
      yield* this.reread(job)
      states.onRowsRead(table, markId)
      throw error
    } finally {
      if (!state.isTaken) comparing.then((unused) => unused[Symbol.asyncDispose]()).catch(() => undefined)
    }
  }

  private async *deleteSurplus(comparison: TableComparison, { table, events }: DescribedTable, job: Job): Steps {
    let count = 0
    for await (const surplus of comparison.surplusKeys()) {
      this.progress = `deleting surplus keys of ${job.table} (${(count += surplus.length)} of ${comparison.counts.surplus})`
      // In a sink, the delete event of a former key can also remove a row that has the current key.
      if (!surplus.every((key) => events.hasKeyFields(key)))
        for (const reason of ['rekeyed', 'outdated'] as const) this.deps.states.addReason(job.table, job.markId, reason)
      yield { window: { path: table.path, events, rows: [], surplus } }
    }
  }

  private async *rereadDifferences(comparison: TableComparison, job: Job): Steps {
    const { rows, counts } = comparison
    const withMissing = this.wantsMissing(job)
    const isOutdated = this.deps.states.reasonsOf(job.table).includes('outdated')
    const count = counts.changed + counts.missing
    // Reading in key order is faster, and mostly puts parent rows before their children.
    if (withMissing && (isOutdated || (count > MANY_ROWS && 2 * count > rows))) {
      yield* this.reread(job)
      return
    }
    let done = 0
    for await (const locators of comparison.locators({ withMissing })) {
      this.progress = `reading differing rows of ${job.table} (${done} of ${count})`
      yield* this.reread(
        job,
        locators.map((locator) => JSON.parse(locator) as RowKey),
      )
      done += locators.length
    }
  }

  /** Whether the configuration asks for the rows that the topic lacks. */
  private wantsMissing({ table, reasons }: Job): boolean {
    const { config } = this.deps.context
    if (reasons.includes('requested')) return true
    const isRekeyed = this.deps.states.reasonsOf(table).includes('rekeyed')
    const isChosen = createFilter(config['snapshot.include.collection.list'], [])(table)
    return isChosen && (wantsRows(config) || reasons.includes('unread') || isRekeyed)
  }

  /** Reads the rows with these keys, or all rows. */
  private async *reread({ table, reasons }: Job, keys?: readonly RowKey[]): Steps {
    const { snapshot } = this
    const { source } = this.deps
    const options: Partial<ChunkRequest> = { withOverride: !reasons.includes('requested'), ...(keys && { keys }) }
    let count = 0
    snapshot.enqueue({ name: table, filter: null, surrogateKey: null, signal: null })
    for (let request = snapshot.request; request !== null; request = snapshot.request) {
      if (keys === undefined) this.progress = `reading ${table} again (${count} rows)`
      const chunk = yield* whenUnlocked(() => source.readChunk({ ...request, ...options }))
      if (chunk === null) {
        snapshot.skip()
        return
      }
      snapshot.openWindow(chunk)
      const isPassed = await source.markLog()
      while (!isPassed()) yield WAIT_MS
      const window = snapshot.closeWindow()
      count += window?.rows.length ?? 0
      yield window === null ? WAIT_MS : { window }
    }
  }
}

/** Surplus rows may remain, and another attempt would change nothing. */
class KeptRows extends Error {}

/** Retries a read while its table is locked. The limit lets other tables have their turn. */
async function* whenUnlocked<Result>(read: () => Promise<Result>): Steps<Result> {
  for (let attempt = 1; ; attempt++)
    try {
      return await read()
    } catch (error) {
      if (!(error instanceof TableLocked)) throw error
      if (attempt === LOCKED_ATTEMPTS) throw new Error(error.message || 'the table is locked', { cause: error })
      yield Math.min(LOCKED_MS, WAIT_MS * 2 ** attempt)
    }
}
