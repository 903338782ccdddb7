import { setTimeout as sleep } from 'node:timers/promises'
import { type TestCluster, text } from '@millrace/testing'
import { startSmallCluster } from '../../harness/databases/small-cluster.ts'
import { type Capture, connectorSettings, PROGRESS_TABLE, SIGNALS_TABLE } from './captures.ts'
import { ConnectWorker, OFFSET_FLUSH_INTERVAL_MS, type WorkerKind } from './connect-worker.ts'
import type { Database } from './database.ts'

/** A record of a topic. Key, value and headers are the JSON text of the converter, with schema and payload. */
export interface ChangeRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly headers: readonly { readonly key: string; readonly value: string | null }[]
  readonly key: string | null
  readonly value: string | null
}

/** What a connector has written. */
export interface Recording {
  readonly capture: string
  readonly settings: Readonly<Record<string, string>>
  readonly records: readonly ChangeRecord[]
  /** The records of the worker's offsets topic. */
  readonly offsets: readonly ChangeRecord[]
  /** Why the task has failed; null if it runs. */
  readonly failure: string | null
}

const TRANSACTIONS = '.transaction'
const TIMEOUT_MS = 900_000

interface Transaction {
  readonly event_count: number | null
  readonly data_collections: readonly { readonly data_collection: string }[] | null
}

interface Status {
  readonly tasks: readonly { readonly state: string; readonly trace?: string }[]
}

/**
 * A worker with the connectors for one database. Each worker has its own cluster, so all can use the same topic names.
 */
export class Reader implements AsyncDisposable {
  worker: ConnectWorker
  private readonly cluster: TestCluster
  private readonly settings = new Map<string, Readonly<Record<string, string>>>()
  private readonly failures = new Map<string, string>()

  private constructor(cluster: TestCluster, worker: ConnectWorker) {
    this.cluster = cluster
    this.worker = worker
  }

  static async start(kind: WorkerKind): Promise<Reader> {
    const cluster = await startSmallCluster()
    try {
      return new Reader(cluster, await ConnectWorker.start(kind, cluster.bootstrap))
    } catch (error) {
      await cluster.close()
      throw error
    }
  }

  /** Creates a connector for each configuration. Their `reader` numbers start at `first`. */
  async capture(database: Database, captures: readonly Capture[], first: number): Promise<void> {
    for (const [at, capture] of captures.entries()) {
      const config = connectorSettings(database, capture, { reader: first + at, bootstrap: this.cluster.bootstrap })
      this.settings.set(capture.name, config)
      await this.worker.ask('POST', '/connectors', { name: capture.name, config })
    }
    // Wait until every snapshot has begun, so that later rows in `PROGRESS_TABLE` arrive as streamed changes and not as
    // snapshot rows.
    await this.worker.until('all snapshots have begun', () => this.haveBegun())
  }

  /**
   * Replaces the worker with a new one that resumes the connectors from the same topics. Runs `meanwhile` in between.
   */
  async replaceWorker(kind: WorkerKind, meanwhile: () => Promise<void>): Promise<void> {
    // A graceful stop lets the worker commit its offsets.
    await this.worker.kill('SIGTERM')
    await meanwhile()
    await this.worker[Symbol.asyncDispose]()
    this.worker = await ConnectWorker.start(kind, this.cluster.bootstrap)
  }

  /** Whether every connector has emitted one of these progress marker rows. Failed connectors are ignored. */
  async hasReached(ids: readonly number[]): Promise<boolean> {
    await this.findFailures()
    const names = [...this.settings.keys()].filter((name) => !this.failures.has(name))
    const records = await this.read((topic) => topic.endsWith(`.${PROGRESS_TABLE}`))
    return names.every((name) =>
      records.some(({ topic, value }) => topic.startsWith(`${name}.`) && ids.some((id) => isInsert(value, id))),
    )
  }

  /** Returns the connectors' output, excluding the progress and signal tables. */
  async recordings(): Promise<readonly Recording[]> {
    await sleep(2 * OFFSET_FLUSH_INTERVAL_MS)
    const all = await this.read(
      (topic) =>
        !['__consumer_offsets', '__transaction_state'].includes(topic) &&
        ![PROGRESS_TABLE, SIGNALS_TABLE].some((table) => topic.endsWith(`.${table}`)),
    )
    const ignored = ignoredTransactions(all)
    const records = all.filter((record) => !ignored.has(record))
    return [...this.settings].map(([capture, settings]) => ({
      capture,
      settings,
      records: records.filter(({ topic }) => topic === capture || topic.startsWith(`${capture}.`)),
      offsets: records.filter(
        ({ topic, key }) => topic === 'connect-offsets' && key?.startsWith(`["${capture}"`) === true,
      ),
      failure: this.failures.get(capture) ?? null,
    }))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.worker[Symbol.asyncDispose]()
    await this.cluster.close()
  }

  /** Whether all connectors have written something, or failed. */
  private async haveBegun(): Promise<boolean> {
    await this.findFailures()
    const topics = await this.cluster.client.admin.listTopics()
    const hasTopic = (connector: string): boolean => topics.some(({ name }) => name.startsWith(`${connector}.`))
    return [...this.settings.keys()].every((name) => this.failures.has(name) || hasTopic(name))
  }

  private async findFailures(): Promise<void> {
    for (const name of this.settings.keys()) {
      const { tasks } = (await this.worker.ask('GET', `/connectors/${name}/status`)) as Status
      const failed = tasks.find(({ state }) => state === 'FAILED')
      if (failed !== undefined) this.failures.set(name, failed.trace ?? 'no reason')
    }
  }

  private async read(isWanted: (topic: string) => boolean): Promise<readonly ChangeRecord[]> {
    const { client } = this.cluster
    const topics = (await client.admin.listTopics()).map(({ name }) => name).filter(isWanted)
    const found: ChangeRecord[] = []
    if (topics.length === 0) return found
    const assign = topics.map((topic) => ({ topic }))
    for await (const { headers, ...record } of client.consumer({ assign, until: 'end', key: text, value: text }))
      found.push({
        ...record,
        headers: headers.map(({ key, value }) => ({ key, value: value && text.decode(value) })),
      })
    return found.toSorted((one, other) => one.topic.localeCompare(other.topic) || one.offset - other.offset)
  }
}

/**
 * Waits until the connectors have caught up with the database. Inserts a marker row every second until every connector
 * has emitted one of these rows.
 */
export async function reached(database: Pick<Database, 'run'>, readers: readonly Reader[]): Promise<void> {
  const deadline = Date.now() + TIMEOUT_MS
  // Accept any of the marker rows, because on a busy machine a row may take longer than a second.
  const ids: number[] = []
  for (;;) {
    const id = Date.now() % 1_000_000_000
    ids.push(id)
    await database.run([`INSERT INTO ${PROGRESS_TABLE} VALUES (${id})`])
    await sleep(1_000)
    const arrived = await Promise.all(readers.map((reader) => reader.hasReached(ids)))
    if (arrived.every(Boolean)) return
    if (Date.now() < deadline) continue
    const logs = readers.map(({ worker }) => worker.log().slice(-3_000))
    throw new Error(`the connectors have not written all changes in ${TIMEOUT_MS / 1000} s:\n${logs.join('\n')}`)
  }
}

function transactionOf(value: string | null): Transaction {
  return (JSON.parse(value ?? '') as { payload: Transaction }).payload
}

/**
 * Returns the BEGIN and END records of empty transactions, and of transactions that insert progress markers. The
 * comparison ignores these records, because their number depends on timing. A BEGIN is paired with its END by position,
 * because the two may have different IDs.
 */
function ignoredTransactions(records: readonly ChangeRecord[]): ReadonlySet<ChangeRecord> {
  const transactions = records.filter(({ topic }) => topic.endsWith(TRANSACTIONS))
  const isIgnored = ({ value }: ChangeRecord): boolean => {
    const { event_count: events, data_collections: tables } = transactionOf(value)
    return events === 0 || tables?.some(({ data_collection: table }) => table.endsWith(`.${PROGRESS_TABLE}`)) === true
  }
  return new Set(transactions.filter((record, at) => isIgnored(record) || isIgnored(transactions[at + 1] ?? record)))
}

function isInsert(value: string | null, id: number): boolean {
  const { payload } = JSON.parse(value ?? '{}') as { payload?: { op: string; after: { id: number } | null } }
  return payload?.op === 'c' && payload.after?.id === id
}
