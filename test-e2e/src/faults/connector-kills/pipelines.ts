import { type Client, type Consumer, text } from '@millrace/client'
import { until, waitFor } from '../../harness/cluster/cluster-view.ts'
import type { KillableWorker } from '../../harness/cluster/killable-worker.ts'
import { sum } from '../../harness/report/statistics.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import type { Bucket } from './bucket.ts'
import { type Changing, ChangingTable, readVersions } from './changing-table.ts'
import { withConnection, type Database, isInSnapshot } from './databases.ts'
import { judge, type SeenChange } from './judge.ts'
import { parseChange } from './seen-changes.ts'

export interface PipelineDeps extends Changing {
  readonly stage: Stage
  readonly client: Client
  readonly worker: KillableWorker
  readonly bucket: Bucket
  readonly databases: readonly Database[]
  readonly isExact: boolean
}

interface Totals {
  changes: number
  repeated: number
}

/** Padding for the records of one topic, so that its files exceed 5 MB and need multipart uploads. */
const PADDING = 'x'.repeat(50_000)
const PARTITIONS = 3
/** The schema for the tables that the JDBC sink writes. */
const COPIES = 'copies'
const START_MS = 120_000
/** How long the pipelines may take to catch up after the last change. */
const FINISH_MS = 240_000
const POLL_INTERVAL_MS = 100

let count = 0

/** A table's change topic, and the sinks that must receive its changes. */
interface Pipeline {
  readonly table: ChangingTable
  readonly topic: string
  readonly consumer: Consumer<string, string>
  /** The changes that have been read from the topic. */
  readonly changes: readonly SeenChange[]
  /**
   * The table that the JDBC sink writes. Null if the pipeline reads the audit table (`table.journal`), which is not
   * copied.
   */
  readonly copy: string | null
}

/**
 * A set of connectors that copy one new table per database into topics, files and other tables. The set has both
 * log-based CDC sources, which start with a snapshot, and sources that poll with queries.
 */
export class Pipelines {
  private readonly deps: PipelineDeps
  /** Distinguishes these tables and connectors from others. */
  private readonly number = ++count
  private readonly connectors: string[] = []
  private readonly tables: readonly ChangingTable[]
  /** Aborting this controller stops the writes to the tables. Null while the tables are not being written. */
  private ending: AbortController | null = null
  private changing: readonly Promise<void>[] = []
  private all: readonly Pipeline[] = []

  private constructor(deps: PipelineDeps) {
    this.deps = deps
    this.tables = deps.databases.map((database) => new ChangingTable(database, this.number))
    deps.stage.cleanup.defer(() => this.stop())
  }

  /** Creates the tables and connectors, and starts changing the tables. */
  static async begin(deps: PipelineDeps): Promise<Pipelines> {
    const pipelines = new Pipelines(deps)
    await Promise.all(pipelines.tables.map((table) => table.create()))
    pipelines.change()
    await pipelines.connect()
    return pipelines
  }

  /** The number of changes that have been read. */
  get read(): number {
    return sum(this.all.map(({ changes }) => changes.length))
  }

  /** Whether a snapshot is running in any database. */
  async areInSnapshot(): Promise<boolean> {
    const found = await Promise.all(this.tables.map(({ database, name }) => isInSnapshot(database, name)))
    return found.includes(true)
  }

  /** Changes the tables, and resolves when all snapshots are complete and changes are streaming. */
  async stream(): Promise<void> {
    this.change()
    const before = this.all.map(({ changes }) => changes.length)
    const isStreaming = ({ changes }: Pipeline, at: number): boolean =>
      changes.length > (before[at] ?? 0) && changes.at(-1)?.isSnapshot === false
    await until('changes are read', START_MS, () => this.all.every(isStreaming))
  }

  /** Stops changing the tables. */
  async stop(): Promise<void> {
    this.ending?.abort()
    await Promise.all(this.changing)
    this.ending = null
  }

  /**
   * Stops the changes and waits until they have reached the topics, files and target tables. Then compares the results
   * and cleans up.
   */
  async finish(totals: Totals): Promise<void> {
    await this.stop()
    await Promise.all(this.all.map((pipeline) => this.compare(pipeline, totals)))
    await this.clean()
  }

  /** Changes the tables until `stop`. */
  private change(): void {
    if (this.ending !== null) return
    const { signal } = (this.ending = new AbortController())
    this.changing = this.tables.map((table) => table.change(this.deps, signal))
  }

  private get prefix(): string {
    return `kills${this.number}`
  }

  private get copiesDatabase(): Database {
    return this.deps.databases[0] as Database
  }

  /** Creates the topics, the sinks and the sources. */
  private async connect(): Promise<void> {
    const { deps, prefix, tables } = this
    const events = tables.map((table) => `${prefix}.${table.database.topicOf(table.name)}`)
    const journals = tables.map(({ journal }) => `${prefix}.${journal}`)
    const topics = [...events, ...journals]
    const settings = { replicationFactor: 3, configs: { 'min.insync.replicas': '2' } }
    await deps.client.admin.createTopics([
      ...events.map((name) => ({ name, partitions: PARTITIONS, ...settings })),
      ...journals.map((name) => ({ name, partitions: 1, ...settings })),
    ])
    this.all = topics.map((topic, at) => {
      const table = tables[at % tables.length] as ChangingTable
      const consumer = deps.client.consumer({ assign: [{ topic }], key: text, value: text })
      const changes: SeenChange[] = []
      deps.stage.follow(consumer, ({ value }) => value !== null && changes.push(parseChange(value)))
      return { table, topic, consumer, changes, copy: at < events.length ? copyOf(table) : null }
    })
    await this.createCopies()
    await Promise.all([
      this.configure('files', this.filesSink(topics, journals[0] as string)),
      this.configure('copies', this.copySink(events)),
      ...tables.flatMap((table) => [
        this.configure(table.name, { 'topic.prefix': prefix, ...table.database.changesOf(table.name) }),
        this.configure(table.journal, this.journalSource(table)),
      ]),
    ])
  }

  private async configure(name: string, config: Readonly<Record<string, string>>): Promise<void> {
    const connector = `${this.prefix}-${name}`
    this.connectors.push(connector)
    await this.deps.worker.ask('PUT', `/connectors/${connector}/config`, config)
  }

  private filesSink(topics: readonly string[], large: string): Readonly<Record<string, string>> {
    return {
      'connector.class': 's3-sink',
      ...this.deps.bucket.settings,
      topics: topics.join(),
      'topics.dir': this.prefix,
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
      'predicates.isLarge.pattern': large,
    }
  }

  private copySink(topics: readonly string[]): Readonly<Record<string, string>> {
    return {
      'connector.class': 'jdbc-sink',
      'connection.url': this.copiesDatabase.server.settings['URL'] ?? '',
      topics: topics.join(),
      'table.name.format': `${COPIES}.\${source.table}`,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'delete.enabled': 'true',
      'retry.backoff.ms': '200',
      'max.retries': '1000',
    }
  }

  /** Returns the settings of a JDBC source that polls `journal`, the audit table that lists every change. */
  private journalSource({ journal, database }: ChangingTable): Readonly<Record<string, string>> {
    return {
      'connector.class': 'jdbc-source',
      'connection.url': database.server.settings['URL'] ?? '',
      mode: 'incrementing',
      'incrementing.column.name': 'entry',
      'table.whitelist': journal,
      'topic.prefix': `${this.prefix}.`,
      'poll.interval.ms': '100',
    }
  }

  private async createCopies(): Promise<void> {
    await withConnection(this.copiesDatabase, async (sql) => {
      await sql.query(`CREATE SCHEMA IF NOT EXISTS ${COPIES}`)
      for (const table of this.tables)
        await sql.query(`CREATE TABLE ${copyOf(table)} (id int PRIMARY KEY, version int NOT NULL)`)
    })
  }

  /** Waits until the topic and the sinks have all changes, and compares them. */
  private async compare({ table, topic, changes, copy }: Pipeline, totals: Totals): Promise<void> {
    const { stage, bucket, isExact } = this.deps
    const committed = (await table.committed())[copy === null ? 'journal' : 'table']
    const catchUp = (what: string, isDone: () => unknown): Promise<void> =>
      stage.attempt('late', until(`${what} of ${topic}`, FINISH_MS, isDone, POLL_INTERVAL_MS))
    const report = (invariant: string, found: readonly string[], where: string): void =>
      stage.report({ [invariant]: found.map((problem) => `${where} of ${topic}: ${problem}`) })
    await catchUp('the records', () => judge(committed, changes).lost.length === 0)
    let seen: Record<'records' | 'files', readonly SeenChange[]> = { records: [], files: [] }
    await catchUp('the files', async () => {
      seen = { files: await bucket.readChanges(`${this.prefix}/${topic}`), records: [...changes] }
      return seen.files.length === seen.records.length
    })
    const [inFiles = 0, repeated = 0] = (['files', 'records'] as const).map((where) => {
      const verdict = judge(committed, seen[where])
      for (const kind of ['lost', 'outOfOrder', 'invented'] as const) report(kind, verdict[kind], `the ${where}`)
      return verdict.repeated
    })
    stage.expect(!isExact || repeated === 0, 'doubled', `${topic} has ${repeated} duplicates despite transactions`)
    stage.expect(inFiles === repeated, 'doubled', `${topic} has ${repeated} duplicates, but its files have ${inFiles}`)
    totals.changes += committed.length
    totals.repeated += repeated
    if (copy === null) return
    await catchUp('the copy', async () => (await this.differences(table, copy)).length === 0)
    report('wrong-copy', await this.differences(table, copy), 'the copy')
  }

  /** Describes the rows that differ between the table and its copy. */
  private async differences(table: ChangingTable, copy: string): Promise<readonly string[]> {
    const present = await table.present()
    const copied = await withConnection(this.copiesDatabase, (sql) => readVersions(sql, copy))
    return [...new Set([...present.keys(), ...copied.keys()])]
      .filter((id) => present.get(id) !== copied.get(id))
      .map((id) => `row ${id} has version ${copied.get(id)} instead of ${present.get(id)}`)
  }

  private async clean(): Promise<void> {
    const { deps } = this
    await Promise.all(this.connectors.map((name) => deps.worker.ask('DELETE', `/connectors/${name}`)))
    await Promise.all(this.all.map(async ({ consumer }) => consumer.close()))
    await Promise.all(this.tables.map((table) => dropSlot(table)))
    await Promise.all(this.tables.map((table) => table.drop()))
    await deps.client.admin.deleteTopics(this.all.map(({ topic }) => topic))
    await deps.bucket.remove(this.prefix)
  }
}

function copyOf({ name }: ChangingTable): string {
  return `${COPIES}.${name}`
}

/** Drops the replication slot, which stays in use until the deleted connector's task has stopped. */
async function dropSlot({ database, name }: ChangingTable): Promise<void> {
  if (database.name !== 'postgres') return
  const text = `SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE slot_name = '${name}'`
  await waitFor(`the slot ${name} can be dropped`, START_MS, () => withConnection(database, (sql) => sql.query(text)))
}
