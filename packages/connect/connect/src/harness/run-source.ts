import { timerMs } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type { Properties, SourceConnector, SourceContext, TaskContext } from '../connector.ts'
import type { SourceMap, SourcePosition, SourceRecord } from '../record.ts'
import { mapKey } from '../settings/map-key.ts'
import { Positions } from '../tasks/source-delivery.ts'
import { type Delivery, isRecord, runSourceTask, type SourceItem } from '../tasks/source-loop.ts'
import { compareTable } from '../verify/table-comparison.ts'
import { memoryTopics } from './memory-topics.ts'
import { errorHandling, type HarnessOptions, taskContexts, type TaskReports } from './task-contexts.ts'

export interface SourceRunOptions extends HarnessOptions {
  /** The committed offsets at the start, such as `offsets` of an earlier run. */
  readonly offsets?: readonly SourcePosition[]
  /**
   * The records in the connector's topics, which `context.compare` needs. The run appends its records, and removes
   * those that were not taken when it stops.
   */
  readonly topics?: SourceRecord[]
}

/** A source connector that runs without a cluster. */
export interface SourceRun extends AsyncDisposable {
  readonly reports: TaskReports
  /** The input that was skipped after a task passed it to `context.reject`. */
  readonly rejected: readonly { readonly position: SourcePosition; readonly error: unknown }[]
  /**
   * The committed offsets. They cover the records that `take` has returned. If a task emitted positions without a
   * record directly after those records, these positions are covered too.
   */
  readonly offsets: readonly SourcePosition[]
  /**
   * Waits for the next `count` records. The records count as written to their topics at the next call of `take` or
   * `commit`. Rejects if a task fails, or after `timeoutMs` (default 30 s).
   */
  take(count: number, timeoutMs?: number): Promise<readonly SourceRecord[]>
  /** Commits the records that were taken, and notifies the tasks. */
  commit(): Promise<void>
  /**
   * Stops the tasks. As after a crash, the records taken since the last commit stay uncommitted. Rejects if a task has
   * failed.
   */
  stop(): Promise<void>
}

/**
 * Runs a source connector for a test, without a cluster. Rejects if the settings are invalid.
 *
 * @example
 * await using run = await runSource(fileSource, { file: 'orders.txt', topic: 'orders' })
 * const [first] = await run.take(1)
 */
export async function runSource<Keys extends ConfigKeys>(
  connector: SourceConnector<Keys>,
  properties: Properties,
  options: SourceRunOptions = {},
): Promise<SourceRun> {
  const stopController = new AbortController()
  const { contexts, reports } = await taskContexts(connector, properties, { ...options, signal: stopController.signal })
  const run = new HarnessedSource(stopController, reports, options)
  for (const context of contexts) run.start(connector, context)
  return run
}

const AHEAD = 1_000
const COMPARISON_TIMEOUT_MS = 60_000

interface Taken {
  readonly item: SourceItem
  readonly of: TaskOfRun
}

interface TaskOfRun {
  committed(positions: readonly SourcePosition[]): Promise<void>
}

class HarnessedSource implements SourceRun {
  readonly reports: TaskReports
  readonly rejected: SourceRun['rejected'][number][] = []
  private readonly stopController: AbortController
  private readonly committedOffsets = new Map<string, SourcePosition>()
  private readonly topics: SourceRecord[] | undefined
  private readonly ready: Taken[] = []
  private taken: Taken[] = []
  private readonly tasks: Promise<void>[] = []
  private failure: { readonly error: unknown } | null = null
  private wake: (() => void)[] = []

  constructor(stopController: AbortController, reports: TaskReports, { offsets = [], topics }: SourceRunOptions) {
    this.topics = topics
    this.stopController = stopController
    this.reports = reports
    for (const position of offsets) this.committedOffsets.set(mapKey(position.sourcePartition), position)
  }

  get offsets(): readonly SourcePosition[] {
    return [...this.committedOffsets.values()]
  }

  start<Keys extends ConfigKeys>(connector: SourceConnector<Keys>, context: TaskContext<ConfigOf<Keys>>): void {
    const task = connector.createTask()
    const of: TaskOfRun = { committed: async (positions) => task.committed?.(positions) }
    const delivery: Delivery = { deliver: (items) => this.deliver(items, of), finish: async () => undefined }
    const errors = errorHandling(context)
    const source: SourceContext<ConfigOf<Keys>> = {
      ...context,
      offset: async (partition: SourceMap) => this.committedOffsets.get(mapKey(partition))?.sourceOffset ?? null,
      offsets: async () => this.offsets,
      reject: (position, error, mode) => {
        errors.rejectInput(position, error, mode)
        this.rejected.push({ position, error })
      },
      compare: async (table, options) => {
        if (this.topics === undefined) throw new Error('the test has not given the run its topics')
        // A comparison waits for offsets, but must not depend on when the test commits them.
        const offset = async (partition: SourceMap): Promise<SourceMap | null> => {
          const isOwn = ({ item }: Taken): boolean => mapKey(item.sourcePartition) === mapKey(partition)
          return (
            (this.ready.findLast(isOwn) ?? this.taken.findLast(isOwn))?.item.sourceOffset ?? source.offset(partition)
          )
        }
        return compareTable(table, options, {
          ...memoryTopics(this.topics),
          openVerifier: (signal) => connector.verifier?.({ ...source, offset, signal }),
          foreignTopics: new Map(),
          flush: async () => undefined,
          timeoutMs: COMPARISON_TIMEOUT_MS,
        })
      },
    }
    const running = runSourceTask({ task, context: source, delivery, graceMs: 5_000 })
    this.tasks.push(running)
    running.catch((error: unknown) => {
      this.failure ??= { error }
      this.notifyChange()
    })
  }

  async take(count: number, timeoutMs = 30_000): Promise<readonly SourceRecord[]> {
    await this.commit()
    const late = AbortSignal.timeout(timerMs(timeoutMs))
    const records: SourceRecord[] = []
    late.addEventListener('abort', () => this.notifyChange(), { once: true })
    while (records.length < count) {
      const next = this.ready.shift()
      if (next !== undefined) {
        this.taken.push(next)
        if (isRecord(next.item)) records.push(next.item)
        this.notifyChange()
      } else if (this.failure !== null) throw this.failure.error
      else if (late.aborted)
        throw new Error(`only ${records.length} of ${count} records arrived within ${timeoutMs} ms`)
      // A task may wait for the commit of a position before it returns its next record.
      else if (records.length === 0 && this.taken.length > 0) await this.commit()
      else await this.waitForChange()
    }
    return records
  }

  async commit(): Promise<void> {
    // Also commit the offset-only items that come before the next record.
    const next = this.ready.findIndex(({ item }) => isRecord(item))
    this.taken.push(...this.ready.splice(0, next < 0 ? this.ready.length : next))
    this.notifyChange()
    const taken = this.taken.splice(0)
    for (const [of, own] of Map.groupBy(taken, (entry) => entry.of)) {
      const last = new Positions()
      for (const { item } of own) last.add(item)
      for (const { sourcePartition } of last.all) this.committedOffsets.delete(mapKey(sourcePartition))
      for (const position of last.present) this.committedOffsets.set(mapKey(position.sourcePartition), position)
      await of.committed(last.present)
    }
  }

  async stop(): Promise<void> {
    this.stopController.abort()
    this.notifyChange()
    try {
      await Promise.all(this.tasks)
    } finally {
      const untaken = new Set(this.ready.map(({ item }) => item))
      for (const record of this.topics?.splice(0) ?? []) if (!untaken.has(record)) this.topics?.push(record)
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop()
  }

  /** Queues a task's items, and blocks the task while too many records are waiting for the test. */
  private async deliver(items: readonly SourceItem[], of: TaskOfRun): Promise<void> {
    this.topics?.push(...items.filter(isRecord))
    this.ready.push(...items.map((item) => ({ item, of })))
    this.notifyChange()
    while (this.ready.length > AHEAD && !this.stopController.signal.aborted) await this.waitForChange()
  }

  private waitForChange(): Promise<void> {
    return new Promise((resolve) => this.wake.push(resolve))
  }

  private notifyChange(): void {
    for (const resolve of this.wake.splice(0)) resolve()
  }
}
