import { VERSION } from '@millrace/base'
import { setTimeout as sleep } from 'node:timers/promises'
import type { SinkConnector, SinkContext, SinkOffset, SinkRecord, SinkTask, TopicPartition } from '@millrace/connect'
import { parseAddress, authenticationProblems } from '../connection-config.ts'
import { Session } from '../database/session.ts'
import { type RecordKind, recordKind } from './change-event.ts'
import { isOldKeyHalf, incompleteKeyChanges } from './key-changes.ts'
import { Progress } from './progress.ts'
import { RecordWriter } from './record-writer.ts'
import {
  SINK_KEYS,
  type SinkConfig,
  type SinkSettings,
  sinkConnection,
  sinkProblems,
  sinkSettings,
} from './sink-config.ts'
import { TableNames } from './table-names.ts'
import { JdbcVerifier } from './verifier.ts'

/**
 * Writes topics into tables of PostgreSQL, MySQL, MariaDB and SQLite. It understands the settings of Confluent's and
 * Debezium's JDBC sinks.
 */
export const jdbcSink: SinkConnector<typeof SINK_KEYS> = {
  kind: 'sink',
  name: 'jdbc-sink',
  aliases: [
    'io.confluent.connect.jdbc.JdbcSinkConnector',
    'JdbcSinkConnector',
    'io.debezium.connector.jdbc.JdbcSinkConnector',
  ],
  version: VERSION,
  config: SINK_KEYS,
  async validate(config, { properties }) {
    const problems = sinkProblems(config, properties)
    return problems.length > 0 ? problems : authenticationProblems(sinkConnection(config))
  },
  verifier: (context) => JdbcVerifier.open(context),
  createTask: () => new JdbcSinkTask(),
}

/**
 * How long a key change's delete event waits for the matching create event. The wait is limited because a filter may
 * have dropped the create event.
 */
const KEY_CHANGE_MS = 5 * 60_000
/** How long stopping a task waits for the database. */
const STOP_MS = 2_000

class JdbcSinkTask implements SinkTask<SinkConfig> {
  private context!: SinkContext<SinkConfig>
  private settings!: SinkSettings
  private session: Session | null = null
  private progress: Progress | null = null
  private writers!: Readonly<Record<RecordKind, RecordWriter>>
  /** The kind of each partition's last record. */
  private readonly kinds = new WeakMap<TopicPartition, RecordKind>()
  /**
   * The offset after the last stored record of each partition. The map is keyed by object identity, because all records
   * of a partition share one `TopicPartition` object.
   */
  private readonly stored = new Map<TopicPartition, number>()
  /** The records that a failed `put` had already stored. They are skipped on redelivery to avoid duplicate inserts. */
  private readonly done = new Set<SinkRecord>()
  /** The delete records of each key change whose create record has not arrived yet. */
  private readonly held = new Map<TopicPartition, { readonly records: readonly SinkRecord[]; readonly dueMs: number }>()
  private isWriting = false

  start(context: SinkContext<SinkConfig>): void {
    const settings = sinkSettings(context.config, context.properties, 'keyed-change')
    const session = new Session(parseAddress(sinkConnection(context.config)))
    this.context = context
    this.settings = settings
    this.session = session
    this.progress = settings.progressTable === null ? null : new Progress(settings.progressTable, session, context)
    const deps = { session, context, progress: this.progress, names: new TableNames(settings, context.properties) }
    const forOthers = sinkSettings(context.config, context.properties, 'other')
    const writer = new RecordWriter(settings, deps)
    const isSame = (['mode', 'keyMode', 'deletes'] as const).every((key) => forOthers[key] === settings[key])
    this.writers = { 'keyed-change': writer, other: isSame ? writer : new RecordWriter(forOthers, deps) }
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const { batchSize } = this.settings
    const open = this.done.size === 0 ? records : records.filter((record) => !this.done.has(record))
    for (let at = 0; at < open.length; at += batchSize) {
      const batch = open.slice(at, at + batchSize)
      const held = [...this.held].filter(([source]) => batch.some((record) => record.source === source))
      const all = [...held.flatMap(([, one]) => one.records), ...batch]
      const whole = await this.wholeTopics(all)
      const later = incompleteKeyChanges(all, whole)
      await this.store(later.length === 0 ? all : all.filter((record) => !later.includes(record)), whole)
      for (const [source, own] of Map.groupBy(later, (record) => record.source))
        this.held.set(source, { records: own, dueMs: Date.now() + KEY_CHANGE_MS })
      for (const record of batch) this.done.add(record)
    }
    this.done.clear()
  }

  async flush(): Promise<readonly SinkOffset[]> {
    for (const { records, dueMs } of this.held.values()) if (Date.now() >= dueMs) await this.store(records, new Set())
    await this.saveCommitted()
    return this.offsets()
  }

  committed(offsets: readonly SinkOffset[]): void {
    for (const { offset, ...partition } of offsets) this.progress?.committed(partition, offset)
  }

  /**
   * Drops the held records. The next owner resumes after the last stored batch, and rereads any unfinished key change.
   */
  close(partitions: readonly TopicPartition[]): readonly SinkOffset[] {
    for (const partition of partitions) this.held.delete(partition)
    return this.offsets()
  }

  async stop(): Promise<void> {
    if (!this.isWriting) await Promise.race([this.saveCommitted(), sleep(STOP_MS, undefined, { ref: false })])
    await this.session?.close()
  }

  private async store(records: readonly SinkRecord[], whole: ReadonlySet<TopicPartition>): Promise<void> {
    for (const [writer, own] of this.splitByWriter(records)) {
      this.isWriting = true
      await writer.store(own, whole).finally(() => (this.isWriting = false))
      for (const record of own) {
        this.stored.set(record.source, record.offset + 1)
        this.held.delete(record.source)
        this.done.add(record)
      }
    }
  }

  /** Splits records where their writer changes, and keeps their order. */
  private splitByWriter(records: readonly SinkRecord[]): readonly (readonly [RecordWriter, readonly SinkRecord[]])[] {
    const { kinds, writers } = this
    if (writers.other === writers['keyed-change']) return [[writers.other, records]]
    const runs: [RecordWriter, SinkRecord[]][] = []
    for (const record of records) {
      const kind = recordKind(record, kinds.get(record.source) ?? 'other')
      kinds.set(record.source, kind)
      if (runs.at(-1)?.[0] !== writers[kind]) runs.push([writers[kind], []])
      runs.at(-1)?.[1].push(record)
    }
    return runs
  }

  /**
   * Returns the partitions that contain primary key changes, for single-partition topics only. In other topics, the
   * delete and the create of a key change may go to different partitions.
   */
  private async wholeTopics(records: readonly SinkRecord[]): Promise<ReadonlySet<TopicPartition>> {
    const sources = new Set(this.settings.deletes ? records.filter(isOldKeyHalf).map(({ source }) => source) : [])
    for (const source of sources) if ((await this.context.topic(source.topic)).partitions > 1) sources.delete(source)
    return sources
  }

  private async saveCommitted(): Promise<void> {
    await this.progress?.saveCommitted().catch((error: unknown) => {
      this.context.log.warn({ error }, 'committed offsets cannot be recorded in the progress table now')
      return this.session?.close()
    })
  }

  private offsets(): readonly SinkOffset[] {
    const offsets = Array.from(this.stored, ([{ topic, partition }, offset]) => ({ topic, partition, offset }))
    this.stored.clear()
    return offsets
  }
}
