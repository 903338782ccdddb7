import { partitionKey } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import type {
  FailureMode,
  PartitionOrigin,
  Properties,
  SinkConnector,
  SinkContext,
  TopicDescription,
} from '../connector.ts'
import { type Data, type Header, NOTHING, type SinkOffset, type SinkRecord, type TopicPartition } from '../record.ts'
import { SinkDelivery } from '../tasks/sink-delivery.ts'
import { errorHandling, type HarnessOptions, taskContexts, type TaskReports } from './task-contexts.ts'

export interface SinkRunOptions extends HarnessOptions {
  /** The results of `context.topic`, by name. By default, every topic exists and has one partition. */
  readonly topics?: Readonly<Record<string, TopicDescription>>
  /** Provides the results of `context.origin`. By default, no partition was migrated. */
  readonly origin?: (partition: TopicPartition) => PartitionOrigin | null
}

/** A record to pass to a sink. It defaults to partition 0, the next offset, the current time, no key and no headers. */
export interface RecordToPut extends Pick<SinkRecord, 'leaderEpoch' | 'reusesOffset'> {
  readonly topic: string
  readonly value: Data
  /** The key, as a converter would have decoded it. Default: none. */
  readonly key?: Data
  /** The partition that the record comes from. Default 0. */
  readonly partition?: number
  /** The offset of the record. Default: the one after the previous record of the partition, starting at 0. */
  readonly offset?: number
  /** The time of the record, in milliseconds since 1970. Default: now. */
  readonly timestamp?: number
  /** The headers, as a converter would have decoded them. Default: none. */
  readonly headers?: readonly Header[]
}

/** A sink connector's first task, running without a cluster. */
export interface SinkRun extends AsyncDisposable {
  readonly reports: TaskReports
  /** The records that the task could not store. */
  readonly rejected: readonly { readonly record: SinkRecord; readonly error: Error }[]
  /** The partitions that the task has paused. */
  readonly paused: readonly TopicPartition[]
  /** The offsets that the task asked to seek to. */
  readonly sought: readonly SinkOffset[]
  /** Delivers records to the task; new partitions are opened first. */
  put(records: readonly RecordToPut[]): Promise<void>
  /** Flushes the task, and returns the stored offset of each partition that has advanced. */
  flush(): Promise<readonly SinkOffset[]>
  /** Revokes partitions, by default all. */
  close(partitions?: readonly TopicPartition[]): Promise<readonly SinkOffset[]>
  /** Stops the task without closing its partitions, as after a crash. */
  stop(): Promise<void>
}

/**
 * Runs a sink connector for a test, without a cluster. When the run is disposed of, its partitions are closed, as when
 * a worker stops. Rejects if the settings are invalid or the task cannot start.
 *
 * @example
 * await using run = await runSink(fileSink, { file: 'orders.txt' })
 * await run.put([{ topic: 'orders', value: { schema: null, value: 'first' } }])
 */
export async function runSink<Keys extends ConfigKeys>(
  connector: SinkConnector<Keys>,
  properties: Properties,
  options: SinkRunOptions = {},
): Promise<SinkRun> {
  const stopController = new AbortController()
  const { contexts, reports } = await taskContexts(connector, properties, { ...options, signal: stopController.signal })
  const [context] = contexts
  if (context === undefined) throw new Error('The connector has no task: its taskConfigs has returned an empty list.')
  const paused = new Map<string, TopicPartition>()
  const rejected: { record: SinkRecord; error: Error }[] = []
  const sought: SinkOffset[] = []
  const errors = errorHandling(context)
  const own = {
    pause: (partitions: readonly TopicPartition[]) =>
      partitions.forEach((partition) => paused.set(partitionKey(partition), partition)),
    resume: (partitions: readonly TopicPartition[]) =>
      partitions.forEach((partition) => paused.delete(partitionKey(partition))),
    seek: (position: SinkOffset) => void sought.push(position),
    reject: async (record: SinkRecord, error: Error, mode?: FailureMode | null) => {
      errors.skipOrThrow(error, { where: { ...record.source, offset: record.offset }, record, mode: mode ?? 'ignore' })
      rejected.push({ record, error })
    },
    topic: async (name: string) => options.topics?.[name] ?? { id: `id-of-${name}`, partitions: 1 },
    origin: async (partition: TopicPartition) => options.origin?.(partition) ?? null,
    // Ignore commit requests, because the test decides when to call `flush`.
    requestCommit: () => undefined,
    certainty: async () => undefined,
  }
  const sink: SinkContext<ConfigOf<Keys>> = { ...context, ...own }
  const delivery = new SinkDelivery(connector.createTask(), sink)
  await delivery.start()
  return new HarnessedSink({ delivery, stopController, reports, rejected, sought, pausedByName: paused })
}

interface SinkDeps extends Pick<SinkRun, 'reports' | 'rejected' | 'sought'> {
  readonly delivery: Pick<SinkDelivery<unknown>, 'open' | 'put' | 'flush' | 'committed' | 'close' | 'stop'>
  readonly stopController: AbortController
  readonly pausedByName: ReadonlyMap<string, TopicPartition>
}

class HarnessedSink implements SinkRun {
  readonly reports: TaskReports
  readonly rejected: SinkRun['rejected']
  readonly sought: readonly SinkOffset[]
  private readonly deps: SinkDeps
  /** The open partitions with their next offsets. */
  private readonly open = new Map<string, { readonly source: TopicPartition; next: number }>()
  private isStopped = false

  constructor(deps: SinkDeps) {
    this.deps = deps
    this.reports = deps.reports
    this.rejected = deps.rejected
    this.sought = deps.sought
  }

  get paused(): readonly TopicPartition[] {
    return [...this.deps.pausedByName.values()]
  }

  async put(records: readonly RecordToPut[]): Promise<void> {
    const complete: SinkRecord[] = []
    for (const record of records) complete.push(await this.withDefaults(record))
    await this.deps.delivery.put(complete.map((record) => ({ record, source: record.source, next: record.offset + 1 })))
  }

  async flush(): Promise<readonly SinkOffset[]> {
    const offsets = await this.deps.delivery.flush()
    this.deps.delivery.committed(offsets)
    return offsets
  }

  close(
    partitions: readonly TopicPartition[] = Array.from(this.open.values(), ({ source }) => source),
  ): Promise<readonly SinkOffset[]> {
    const sources = partitions.flatMap((partition) => this.open.get(partitionKey(partition))?.source ?? [])
    for (const source of sources) this.open.delete(partitionKey(source))
    return this.deps.delivery.close(sources, { isLate: false })
  }

  async stop(): Promise<void> {
    if (this.isStopped) return
    this.isStopped = true
    this.deps.stopController.abort()
    await this.deps.delivery.stop()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (!this.isStopped) await this.close()
    await this.stop()
  }

  private async withDefaults(record: RecordToPut): Promise<SinkRecord> {
    const { topic, partition = 0, value, key = NOTHING, headers = [], timestamp = Date.now() } = record
    const name = partitionKey({ topic, partition })
    const known = this.open.get(name)
    const partitionState = known ?? { source: { topic, partition }, next: 0 }
    if (known === undefined) {
      this.open.set(name, partitionState)
      await this.deps.delivery.open(partitionState.source)
    }
    const offset = record.offset ?? partitionState.next
    partitionState.next = offset + 1
    const { leaderEpoch, reusesOffset } = record
    const { source } = partitionState
    return { topic, partition, offset, timestamp, key, value, headers, source, leaderEpoch, reusesOffset }
  }
}
