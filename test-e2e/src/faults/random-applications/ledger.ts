import { type Client, type Consumer, text } from '@millrace/client'
import { until } from '../../harness/cluster/cluster-view.ts'
import type { TestBucket } from '../../harness/cluster/test-bucket.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import { CONVERTER, jdbcConnection, topicOf, upsertingSink } from './connectors.ts'
import type { Settings, Side } from './dialect.ts'
import type { Counts } from './journal.ts'
import { type CommittedChange, judge, parseChange, type SeenChange } from './judge.ts'
import { LedgerTables, type TableName, type TablesOptions } from './ledger-tables.ts'
import type { Workers } from './workers.ts'

export interface LedgerOptions extends TablesOptions {
  readonly stage: Stage
  readonly client: Client
  readonly workers: Workers
  readonly bucket: TestBucket
  readonly counts: Counts
  /** Whether the sources write in transactions, so that duplicates are not allowed. */
  readonly isExact: boolean
}

/** Padding for the entries, so that their files exceed 5 MB and need multipart uploads. */
const PADDING = 'x'.repeat(50_000)
/** The snapshot takes this long for each row, so that a fault can interrupt it. */
const ROW_SECONDS = 0.012
const START_MS = 120_000
/** How long the connectors may take to catch up after the last change. */
const FINISH_MS = 240_000
const POLL_INTERVAL_MS = 100

/**
 * Checks every single change, whereas an application checks the rows that result. A CDC source reads one table, and a
 * JDBC source polls the other. Their topics go to files in S3, and to the target database.
 */
export class Ledger {
  readonly tables: LedgerTables
  private readonly options: LedgerOptions
  private readonly topics: Record<TableName, string>
  private readonly seen: Record<TableName, SeenChange[]> = { counters: [], entries: [] }
  /** The changes in each version of a file. */
  private readonly files = new Map<string, readonly SeenChange[]>()
  private readonly consumer: Consumer<string, string>
  private readonly snapshotQuery: string

  private constructor(options: LedgerOptions) {
    const { client, world } = options
    this.options = options
    this.tables = new LedgerTables(options)
    this.topics = { counters: topicOf(world, 'counters'), entries: `${world.name}.entries` }
    const assign = Object.values(this.topics).map((topic) => ({ topic }))
    this.consumer = client.consumer({ assign, key: text, value: text })
    this.snapshotQuery = `SELECT * FROM ${world.schema}.counters WHERE`
  }

  /** Creates the tables and connectors, and starts changing the tables. */
  static async begin(options: LedgerOptions): Promise<Ledger> {
    const { stage, client, workers } = options
    const ledger = new Ledger(options)
    const { tables, topics, seen } = ledger
    await client.admin.createTopic({ name: topics.counters, partitions: 3 })
    await client.admin.createTopic({ name: topics.entries, partitions: 1 })
    stage.follow(ledger.consumer, ({ topic, value }) => {
      if (value !== null) seen[topic === topics.entries ? 'entries' : 'counters'].push(parseChange(value))
    })
    await tables.create()
    stage.cleanup.adopt(tables, () => tables.stop()).start()
    await Promise.all(ledger.connectors().map(([path, config]) => workers.ask('PUT', `${path}/config`, config)))
    return ledger
  }

  async isInSnapshot(): Promise<boolean> {
    const { world } = this.options
    await using sql = await world.connect('source')
    return (await sql.query(world.dialect.runningQueries)).some(({ query }) =>
      String(query).includes(this.snapshotQuery),
    )
  }

  /** Changes the tables, and resolves when the snapshot is complete and changes are streaming. */
  async stream(): Promise<void> {
    this.tables.start()
    for (const changes of Object.values(this.seen)) {
      const before = changes.length
      await until('changes are read', START_MS, () => changes.length > before && changes.at(-1)?.isSnapshot === false)
    }
  }

  /** Stops the changes, checks that they have reached the topics, the files and the target, and cleans up. */
  async finish(): Promise<void> {
    const { client, workers, bucket, world } = this.options
    const { counters, entries } = await this.tables.committed()
    await Promise.all([this.compare('counters', counters), this.compare('entries', entries)])
    await Promise.all(this.connectors().map(([path]) => workers.ask('DELETE', path)))
    this.consumer.close()
    await world.close()
    await client.admin.deleteTopics(Object.values(this.topics))
    await bucket.remove(`${world.name}/`)
  }

  private async compare(table: TableName, committed: readonly CommittedChange[]): Promise<void> {
    const { stage, counts, isExact } = this.options
    const [topic, changes] = [this.topics[table], this.seen[table]]
    const catchUp = (what: string, isDone: () => unknown): Promise<void> =>
      stage.attempt('late', until(`${what} of ${topic}`, FINISH_MS, isDone, POLL_INTERVAL_MS))
    const report = (invariant: string, found: readonly string[], where: string): void =>
      stage.report({ [invariant]: found.map((problem) => `${where} of ${topic}: ${problem}`) })
    await catchUp('the records', () => judge(committed, changes).lost.length === 0)
    let seen: Record<'records' | 'files', readonly SeenChange[]> = { records: [], files: [] }
    await catchUp('the files', async () => {
      seen = { files: await this.readFiles(topic), records: [...changes] }
      return seen.files.length === seen.records.length
    })
    const [inFiles = 0, repeated = 0] = (['files', 'records'] as const).map((where) => {
      const verdict = judge(committed, seen[where])
      for (const kind of ['lost', 'outOfOrder', 'invented'] as const) report(kind, verdict[kind], `the ${where}`)
      return verdict.repeated
    })
    stage.expect(!isExact || repeated === 0, 'doubled', `${topic} has ${repeated} duplicates despite transactions`)
    stage.expect(inFiles === repeated, 'doubled', `${topic} has ${repeated} duplicates, but its files have ${inFiles}`)
    counts.add('changes of ledgers', committed.length)
    counts.add('changes of ledgers, repeated', repeated)
    await catchUp('the copy', async () => (await this.differences(table)).length === 0)
    report('wrong-copy', await this.differences(table), 'the copy')
  }

  /** Returns the changes in a topic's files, in offset order within each partition. */
  private async readFiles(topic: string): Promise<readonly SeenChange[]> {
    const { bucket, world } = this.options
    const files = await bucket.list(`${world.name}/${topic}/`)
    for (const { key, etag } of files.filter((file) => !this.files.has(file.key + file.etag))) {
      const lines = String(await bucket.read(key)).split('\n')
      this.files.set(key + etag, lines.filter(Boolean).map(parseChange))
    }
    return files.flatMap(({ key, etag }) => this.files.get(key + etag) ?? [])
  }

  /** Returns the rows that only the source or only the target has. */
  private async differences(table: TableName): Promise<readonly string[]> {
    const read = async (side: Side): Promise<Set<string>> => {
      await using sql = await this.options.world.connect(side)
      return new Set((await sql.query(`SELECT * FROM ${table}`)).map((row) => JSON.stringify(row)))
    }
    const [source, target] = [await read('source'), await read('target')]
    const unmatched = [...source, ...target].filter((row) => source.has(row) !== target.has(row))
    return unmatched.map((row) => `${row} is ${source.has(row) ? 'missing' : 'surplus'}`)
  }

  /** Returns the REST path and the settings of each connector. The entries have schemas, and the counters none. */
  private connectors(): readonly (readonly [string, Settings])[] {
    const { world, bucket } = this.options
    const { counters, entries } = this.topics
    const [table, overrides] = [`${world.schema}.counters`, 'snapshot.select.statement.overrides']
    const sink = { ...upsertingSink(world), 'retry.backoff.ms': '200', 'max.retries': '1000' }
    const byValue = { 'pk.mode': 'record_value', 'pk.fields': 'entry', 'delete.enabled': 'false' }
    return Object.entries({
      changes: {
        ...world.source,
        'topic.prefix': world.name,
        'table.include.list': table,
        [overrides]: table,
        [`${overrides}.${table}`]: `${this.snapshotQuery} ${world.dialect.sleep(ROW_SECONDS)}`,
      },
      poll: {
        ...CONVERTER,
        'connector.class': 'jdbc-source',
        ...jdbcConnection(world, 'source'),
        mode: 'incrementing',
        'incrementing.column.name': 'entry',
        'table.whitelist': 'entries',
        'topic.prefix': `${world.name}.`,
        'poll.interval.ms': '100',
      },
      counters: { ...sink, topics: counters },
      entries: { ...CONVERTER, ...sink, ...byValue, topics: entries, 'table.name.format': 'entries' },
      files: {
        'connector.class': 's3-sink',
        ...bucket.config,
        topics: `${counters},${entries}`,
        'topics.dir': world.name,
        'format.class': 'JsonFormat',
        'flush.size': '100000',
        'rotate.interval.ms': '2000',
        's3.part.size': String(5 << 20),
        'behavior.on.null.values': 'ignore',
        transforms: 'pad',
        'transforms.pad.type': 'InsertField$Value',
        'transforms.pad.static.field': 'padding',
        'transforms.pad.static.value': PADDING,
        'transforms.pad.predicate': 'isLarge',
        predicates: 'isLarge',
        'predicates.isLarge.type': 'TopicNameMatches',
        'predicates.isLarge.pattern': entries,
      },
    }).map(([name, config]) => [`/connectors/${world.name}-${name}`, config])
  }
}
