import { setTimeout as sleep } from 'node:timers/promises'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { type Changing, ChangingTable, readVersions } from './changing-table.ts'
import { withConnection, type Database, isInSnapshot } from './databases.ts'
import { type CommittedChange, judge, type SeenChange, type Verdict } from './judge.ts'
import type { Fixture } from './scene.ts'
import { TopicReader } from './seen-changes.ts'

export interface PipelineOptions extends Changing {
  /** Whether the sources write in transactions, so that duplicates are not allowed. */
  readonly isExact: boolean
}

export interface Outcome {
  readonly changes: number
  readonly lost: number
  readonly outOfOrder: number
  readonly repeated: number
  /** Descriptions of what is wrong. */
  readonly faults: readonly string[]
}

export function sumOf(outcomes: readonly Outcome[]): Outcome {
  const sum = (count: (outcome: Outcome) => number): number => outcomes.reduce((all, result) => all + count(result), 0)
  return {
    changes: sum(({ changes }) => changes),
    lost: sum(({ lost }) => lost),
    outOfOrder: sum(({ outOfOrder }) => outOfOrder),
    repeated: sum(({ repeated }) => repeated),
    faults: outcomes.flatMap(({ faults }) => faults),
  }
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
/** The maximum number of problems of each kind to report. */
const SHOWN = 5

let count = 0

/** A table's change topic, and the sinks that must receive its changes. */
interface Pipeline {
  readonly table: ChangingTable
  readonly reading: TopicReader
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
  private readonly fixture: Fixture
  private readonly options: PipelineOptions
  /** Distinguishes these tables and connectors from others. */
  private readonly number = ++count
  private readonly connectors: string[] = []
  private readonly tables: readonly ChangingTable[]
  /** Aborting this controller stops the writes to the tables. Null while the tables are not being written. */
  private ending: AbortController | null = null
  private changing: readonly Promise<void>[] = []
  private all: readonly Pipeline[] = []

  constructor(fixture: Fixture, options: PipelineOptions) {
    this.fixture = fixture
    this.options = options
    this.tables = fixture.databases.map((database) => new ChangingTable(database, this.number))
  }

  /** Creates the tables and connectors, and starts changing the tables. */
  async begin(): Promise<void> {
    await Promise.all(this.tables.map((table) => table.create()))
    this.change()
    await this.connect()
  }

  /** Changes the tables until `stop`. */
  change(): void {
    if (this.ending !== null) return
    const { signal } = (this.ending = new AbortController())
    this.changing = this.tables.map((table) => table.change(this.options, signal))
  }

  /** Whether a snapshot is running in any database. */
  async areInSnapshot(): Promise<boolean> {
    const found = await Promise.all(this.tables.map(({ database, name }) => isInSnapshot(database, name)))
    return found.includes(true)
  }

  /** Resolves when all snapshots are complete and changes are streaming. */
  async streaming(): Promise<void> {
    const counts = new Map(this.all.map(({ reading }) => [reading, reading.changes.length]))
    const isStreaming = ({ reading: { changes }, reading }: Pipeline): boolean =>
      changes.length > (counts.get(reading) ?? 0) && changes.at(-1)?.isSnapshot === false
    await waitFor('changes are read', START_MS, () => (this.all.every(isStreaming) ? true : null))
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
  async finish(): Promise<Outcome> {
    await this.stop()
    const outcomes = await Promise.all(this.all.map((pipeline) => this.compare(pipeline)))
    await this.clean()
    return sumOf(outcomes)
  }

  private get prefix(): string {
    return `kills${this.number}`
  }

  private get copiesDatabase(): Database {
    return this.fixture.databases[0] as Database
  }

  /** Creates the topics, the sinks and the sources. */
  private async connect(): Promise<void> {
    const { fixture, prefix, tables } = this
    const events = tables.map((table) => `${prefix}.${table.database.topicOf(table.name)}`)
    const journals = tables.map(({ journal }) => `${prefix}.${journal}`)
    const topics = [...events, ...journals]
    const settings = { replicationFactor: 3, configs: { 'min.insync.replicas': '2' } }
    await fixture.client.admin.createTopics([
      ...events.map((name) => ({ name, partitions: PARTITIONS, ...settings })),
      ...journals.map((name) => ({ name, partitions: 1, ...settings })),
    ])
    this.all = topics.map((topic, at) => {
      const table = tables[at % tables.length] as ChangingTable
      return { table, reading: new TopicReader(fixture.client, topic), copy: at < events.length ? copyOf(table) : null }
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
    await this.fixture.ask('PUT', `/connectors/${connector}/config`, config)
  }

  private filesSink(topics: readonly string[], large: string): Readonly<Record<string, string>> {
    return {
      'connector.class': 's3-sink',
      ...this.fixture.bucket.settings,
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
  private async compare({ table, reading, copy }: Pipeline): Promise<Outcome> {
    const { isExact } = this.options
    const all = await table.committed()
    const committed = copy === null ? all.journal : all.table
    const late: string[] = []
    const until = async (what: string, isTrue: () => Promise<boolean> | boolean): Promise<void> => {
      const poll = async (): Promise<true | null> => ((await isTrue()) ? true : null)
      await waitFor(what, FINISH_MS, poll).catch((error: Error) => late.push(`${reading.topic}: ${error.message}`))
    }
    let judged = -1
    await until('the topic has all changes', async () => {
      await sleep(POLL_INTERVAL_MS)
      if (reading.changes.length === judged) return false
      judged = reading.changes.length
      return judge(committed, reading.changes).lost.length === 0
    })
    let files: readonly SeenChange[] = []
    let changes: readonly SeenChange[] = []
    await until('the files have all changes', async () => {
      await sleep(POLL_INTERVAL_MS)
      files = await this.fixture.bucket.readChanges(`${this.prefix}/${reading.topic}`)
      changes = [...reading.changes]
      return files.length === changes.length
    })
    const verdicts = { topic: judge(committed, changes), files: judge(committed, files) }
    let differences: readonly string[] = []
    if (copy !== null)
      await until('the copy is equal', async () => {
        await sleep(POLL_INTERVAL_MS)
        differences = await this.differences(table, copy)
        return differences.length === 0
      })
    return outcomeOf({ committed, verdicts, differences, late, topic: reading.topic, isExact })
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
    const { fixture } = this
    await Promise.all(this.connectors.map((name) => fixture.ask('DELETE', `/connectors/${name}`)))
    await Promise.all(this.all.map(({ reading }) => reading.close()))
    await Promise.all(this.tables.map((table) => dropSlot(table)))
    await Promise.all(this.tables.map((table) => table.drop()))
    await fixture.client.admin.deleteTopics(this.all.map(({ reading }) => reading.topic))
    await fixture.bucket.remove(this.prefix)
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

interface Evidence {
  readonly committed: readonly CommittedChange[]
  readonly verdicts: Readonly<Record<'topic' | 'files', Verdict>>
  /** The differences between the table and its copy. */
  readonly differences: readonly string[]
  /** The conditions that timed out. */
  readonly late: readonly string[]
  readonly topic: string
  readonly isExact: boolean
}

function outcomeOf({ committed, verdicts, differences, late, topic, isExact }: Evidence): Outcome {
  const found = (kind: 'lost' | 'outOfOrder' | 'invented'): readonly string[] =>
    Object.entries(verdicts).flatMap(([where, verdict]) => verdict[kind].map((problem) => `${where}: ${problem}`))
  const described = {
    lost: found('lost'),
    'out of order': found('outOfOrder'),
    'never committed': found('invented'),
    copy: differences,
  }
  const { repeated } = verdicts.topic
  const faults = Object.entries(described).flatMap(([kind, list]) =>
    list.length === 0 ? [] : [`${topic}: ${list.length} ${kind}: ${list.slice(0, SHOWN).join('; ')}`],
  )
  if (isExact && repeated > 0) faults.push(`${topic}: ${repeated} duplicate changes despite transactions`)
  if (verdicts.files.repeated !== repeated)
    faults.push(`${topic}: ${verdicts.files.repeated} duplicate changes in the files, and ${repeated} in the topic`)
  return {
    changes: committed.length,
    lost: found('lost').length + differences.length,
    outOfOrder: found('outOfOrder').length,
    repeated,
    faults: [...faults, ...late],
  }
}
