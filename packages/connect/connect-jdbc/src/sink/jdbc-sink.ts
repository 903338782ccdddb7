import { toChunks, VERSION } from '@millrace/base'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  isOldKeyHalf,
  KeyChangeTask,
  type SinkConnector,
  type SinkContext,
  type SinkOffset,
  type SinkRecord,
  type SinkTask,
  type TopicPartition,
} from '@millrace/connect'
import { parseAddress, authenticationProblems } from '../connection-config.ts'
import { Session } from '../database/session.ts'
import { type RecordKind, recordKind } from './change-event.ts'
import { incompleteKeyChanges } from './key-changes.ts'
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
import { TableTopics } from './table-topics.ts'
import { Tables } from './tables.ts'
import { TruncateWaits, WaitBegun } from './truncate-waits.ts'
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

/** How long stopping a task waits for the database. */
const STOP_MS = 2_000

class JdbcSinkTask extends KeyChangeTask implements SinkTask<SinkConfig> {
  private context!: SinkContext<SinkConfig>
  private settings!: SinkSettings
  private session: Session | null = null
  private progress: Progress | null = null
  private waits!: TruncateWaits
  private writers!: Readonly<Record<RecordKind, RecordWriter>>
  /** The kind of each partition's last record. */
  private readonly kinds = new WeakMap<TopicPartition, RecordKind>()
  /** The records that a failed `put` had already stored. They are skipped on redelivery to avoid duplicate inserts. */
  private readonly done = new Set<SinkRecord>()
  /** The partitions of the batch that contain key changes, and are the only ones of their topics. */
  private whole = new Set<TopicPartition>()
  private isWriting = false

  start(context: SinkContext<SinkConfig>): void {
    const settings = sinkSettings(context.config, context.properties, 'keyed-change')
    const session = new Session(parseAddress(sinkConnection(context.config)))
    this.context = context
    this.settings = settings
    this.session = session
    const shared = { session, context, tables: new Tables(settings, session, context.log) }
    this.progress = settings.progressTable === null ? null : new Progress(settings.progressTable, shared)
    const topics = new TableTopics(this.progress, settings.tableFormat, context.properties)
    this.waits = new TruncateWaits(context, settings)
    const deps = { ...shared, progress: this.progress, names: new TableNames(settings), topics, waits: this.waits }
    const forOthers = sinkSettings(context.config, context.properties, 'other')
    const writer = new RecordWriter(settings, deps)
    const isSame = (['mode', 'keyMode', 'deletes'] as const).every((key) => forOthers[key] === settings[key])
    this.writers = { 'keyed-change': writer, other: isSame ? writer : new RecordWriter(forOthers, deps) }
  }

  override async put(records: readonly SinkRecord[]): Promise<void> {
    const open = this.done.size === 0 ? records : records.filter((record) => !this.done.has(record))
    for (const batch of toChunks(open, this.settings.batchSize)) {
      await super.put(batch)
      for (const record of batch) this.done.add(record)
    }
    this.done.clear()
  }

  override async flush(): Promise<readonly SinkOffset[]> {
    this.waits.check()
    await this.saveCommitted()
    return super.flush()
  }

  override close(partitions: readonly TopicPartition[]): readonly SinkOffset[] {
    this.waits.close(partitions)
    return super.close(partitions)
  }

  committed(offsets: readonly SinkOffset[]): void {
    for (const { offset, ...partition } of offsets) this.progress?.committed(partition, offset)
  }

  async stop(): Promise<void> {
    if (!this.isWriting) await Promise.race([this.saveCommitted(), sleep(STOP_MS, undefined, { ref: false })])
    await this.session?.close()
  }

  protected async store(records: readonly SinkRecord[]): Promise<void> {
    for (let open = this.waits.filter(records); ; open = this.waits.filter(open.filter((one) => !this.done.has(one))))
      try {
        return await this.write(open)
      } catch (error) {
        if (!(error instanceof WaitBegun)) throw error
      }
  }

  private async write(records: readonly SinkRecord[]): Promise<void> {
    for (const [writer, own] of this.splitByWriter(records)) {
      this.isWriting = true
      await writer.store(own, this.whole).finally(() => (this.isWriting = false))
      for (const record of own) {
        this.onStored(record)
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

  /** With several partitions, the delete and the create of a key change may go to different ones. */
  protected async findIncomplete(records: readonly SinkRecord[]): Promise<readonly SinkRecord[]> {
    const whole = new Set(this.settings.deletes ? records.filter(isOldKeyHalf).map(({ source }) => source) : [])
    for (const source of whole) if ((await this.context.topic(source.topic)).partitions > 1) whole.delete(source)
    this.whole = whole
    return incompleteKeyChanges(records, whole)
  }

  private async saveCommitted(): Promise<void> {
    await this.progress?.saveCommitted().catch((error: unknown) => {
      this.context.log.warn({ error }, 'committed offsets cannot be recorded in the progress table now')
      return this.session?.close()
    })
  }
}
