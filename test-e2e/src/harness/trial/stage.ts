import { join } from 'node:path'
import { Draw } from '@millrace/base'
import { type Cluster, Violation } from '@millrace/chaos'
import {
  type Client,
  type ClientOptions,
  type ConsumedRecord,
  createClient,
  text,
  type TopicPartition,
} from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { closeCluster } from '../cluster/local-cluster.ts'
import { markdownTable } from '../report/markdown-table.ts'
import { WorkerProcess, type WorkerOptions } from './worker-process.ts'

export type Row = Readonly<Record<string, number | string>>

type TextRecord = ConsumedRecord<string, string>
export type StageOptions = Partial<Pick<Stage, 'seed' | 'say' | 'signal' | 'keepsFiles'>>

/** The number of examples in a violation. */
const SHOWN = 10
const READ_MS = 180_000

/** What a scenario has set up, and what it has found. Everything is cleaned up when the run ends. */
export class Stage implements AsyncDisposable {
  readonly seed: number
  readonly draw: Draw
  readonly say: (text: string) => void
  /** Aborted when the user interrupts the run. */
  readonly signal: AbortSignal
  readonly cleanup = new AsyncDisposableStack()
  readonly workers: WorkerProcess[] = []
  readonly violations: Violation[] = []
  readonly tables: Record<string, readonly Row[]> = {}
  /** The cluster, once it is open. */
  cluster: Cluster | null = null
  /** Whether the cluster's files and logs remain, as they should after a failure. */
  keepsFiles: boolean

  constructor({ seed = 1, say = () => {}, signal = new AbortController().signal, keepsFiles }: StageOptions = {}) {
    this.seed = seed
    this.draw = new Draw(new SeededRandom(`${seed}`))
    this.say = say
    this.signal = signal
    this.keepsFiles = keepsFiles ?? false
  }

  /** Starts a cluster, and connects a client to it. */
  async open(prepared: Promise<Cluster> | Cluster): Promise<{ readonly cluster: Cluster; readonly client: Client }> {
    const cluster = (this.cluster = await prepared)
    await cluster.startAll()
    return { cluster, client: this.connect() }
  }

  connect(options: Partial<ClientOptions> = {}): Client {
    const client = createClient({ bootstrap: this.cluster?.bootstrap ?? [], ...options })
    // Closing fails if records are still in flight, for example to a cluster that is gone.
    return this.cleanup.adopt(client, () => client.close({ timeoutMs: 0 }).catch(() => undefined))
  }

  /** Starts a worker, which the schedule knows by its index. The run fails if it crashes, unless it may. */
  async startWorker(command: readonly string[], options?: WorkerOptions): Promise<WorkerProcess> {
    const path = join(this.cluster?.directory ?? '', `worker-${this.workers.length}`)
    const worker = this.cleanup.use(new WorkerProcess(command, path, options))
    this.workers.push(worker)
    await worker.start()
    return worker
  }

  /** Reads all committed records of a topic, or of some partitions, with a new client. */
  async read(from: string | TopicPartition[], options?: Partial<ClientOptions>): Promise<TextRecord[]> {
    const [assign, signal] = [typeof from === 'string' ? [{ topic: from }] : from, AbortSignal.timeout(READ_MS)]
    const records: TextRecord[] = []
    for await (const record of this.connect(options).consumer({ assign, until: 'end', key: text, value: text, signal }))
      records.push(record)
    signal.throwIfAborted()
    return records
  }

  /** Passes on what a consumer reads, until its client is closed. An error fails the run. */
  follow<T>(consumer: AsyncIterable<T>, take: (read: T) => void): void {
    const read = async (): Promise<void> => {
      for await (const record of consumer) take(record)
    }
    void this.attempt('read-failed', read())
  }

  /** Fails the run if any of these lists has an entry. The keys name the invariants. */
  report(found: Readonly<Record<string, readonly unknown[]>>): void {
    for (const [invariant, cases] of Object.entries(found))
      this.expect(cases.length === 0, invariant, `${cases.length} in all: ${cases.slice(0, SHOWN).join('; ')}`)
  }

  expect(isMet: boolean, invariant: string, otherwise: string): void {
    if (!isMet) this.violations.push(new Violation(invariant, otherwise))
  }

  /** Fails the run if the promise rejects, but lets it go on, so that the other checks show what is missing. */
  async attempt(invariant: string, promise: Promise<unknown>): Promise<void> {
    await promise.catch((error: unknown) => this.expect(false, invariant, String(error)))
  }

  /** Prints a table, and adds it to the outcome. */
  table(name: string, rows: readonly Row[]): void {
    this.tables[name] = rows
    if (rows.length > 0) this.say(`\n${formatRows(rows)}\n`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    try {
      await this.cleanup.disposeAsync()
    } finally {
      if (this.cluster !== null) await closeCluster(this.cluster, this.keepsFiles)
    }
  }
}

function formatRows(rows: readonly Row[]): string {
  const head = [...new Set(rows.flatMap((row) => Object.keys(row)))]
  return markdownTable(
    head,
    rows.map((row) => head.map((column) => String(row[column] ?? '–'))),
  )
}
