import type { SinkConnector, SinkContext, SinkOffset, SinkRecord, SinkTask, TopicPartition } from '@millrace/connect'
import { addressOf, loginProblems } from '../connection-config.ts'
import { Session } from '../database/session.ts'
import { RecordWriter } from './record-writer.ts'
import { SINK_KEYS, type SinkConfig, sinkConnection, sinkProblems, sinkSettings } from './sink-config.ts'
import { JdbcVerifier } from './verifier.ts'

/** Writes topics into tables of PostgreSQL, MySQL, MariaDB and SQLite. It understands the settings of Confluent's and Debezium's JDBC sinks. */
export const jdbcSink: SinkConnector<typeof SINK_KEYS> = {
  kind: 'sink',
  name: 'jdbc-sink',
  aliases: [
    'io.confluent.connect.jdbc.JdbcSinkConnector',
    'JdbcSinkConnector',
    'io.debezium.connector.jdbc.JdbcSinkConnector',
  ],
  version: '0.1.0',
  config: SINK_KEYS,
  async validate(config, { properties }) {
    const problems = sinkProblems(config, properties)
    return problems.length > 0 ? problems : loginProblems(sinkConnection(config))
  },
  verifier: (context) => JdbcVerifier.open(context),
  createTask: () => new JdbcSinkTask(),
}

class JdbcSinkTask implements SinkTask<SinkConfig> {
  private session: Session | null = null
  private writer!: RecordWriter
  private batchSize = 1
  /** The next offsets of the partitions, by the objects that their records share. */
  private readonly stored = new Map<TopicPartition, number>()
  /** What was stored of a call that has failed since. Its records come again, and would be inserted twice. */
  private readonly done = new Set<SinkRecord>()

  start(context: SinkContext<SinkConfig>): void {
    const settings = sinkSettings(context.config, context.properties)
    this.session = new Session(addressOf(sinkConnection(context.config)))
    this.writer = new RecordWriter(settings, this.session, context)
    this.batchSize = settings.batchSize
  }

  async put(records: readonly SinkRecord[]): Promise<void> {
    const open = this.done.size === 0 ? records : records.filter((record) => !this.done.has(record))
    for (let at = 0; at < open.length; at += this.batchSize) {
      const batch = open.slice(at, at + this.batchSize)
      await this.writer.store(batch)
      for (const record of batch) {
        this.stored.set(record.source, record.offset + 1)
        this.done.add(record)
      }
    }
    this.done.clear()
  }

  /** After a failure the next task goes on behind the last batch that was stored. */
  flush(): readonly SinkOffset[] {
    const offsets = Array.from(this.stored, ([{ topic, partition }, offset]) => ({ topic, partition, offset }))
    this.stored.clear()
    return offsets
  }

  async stop(): Promise<void> {
    await this.session?.close()
  }
}
