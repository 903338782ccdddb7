import { Draw } from '@millrace/base'
import { type Client, type ConnectionOptions, createClient } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import type { Ledger } from '@millrace/history-checker'
import type { Workload } from '../types.ts'
import { CommitLog } from './commit-log.ts'
import { watchCommitted } from './committed-offsets.ts'
import { copy } from './copier.ts'
import { readEverything } from './final-read.ts'
import { join } from './member.ts'
import { followLedger, followWrites } from './reader.ts'
import { type ClientError, Recorder } from './recorder.ts'
import { CLOSE, type ClientContext } from './client-context.ts'
import { createTopics, deleteAll, Names, QUICK_TOPIC, WRITES_TOPIC } from './topics.ts'
import { transfer } from './transfers.ts'
import { write } from './writer.ts'

/** The options of `createWorkload`. */
export interface WorkloadOptions {
  /** `host:port` of one or more brokers. */
  readonly bootstrap: readonly string[]
  /** The TLS and SASL options of the clients. */
  readonly connection?: Partial<ConnectionOptions>
  /**
   * The seed for the clients' random choices. Two runs with the same seed still differ, because their timing depends on
   * the cluster.
   */
  readonly seed: number
  /** Microseconds since the start of the run. */
  readonly nowUs: () => number
  /** The prefix of all topic names, group names and transactional IDs. Default `chaos-`. */
  readonly prefix?: string
  /** Whether `close` deletes the topics and groups. */
  readonly deletesAll?: boolean
  /** Called with the errors that clients get. The clients continue. */
  readonly onClientError?: (reportError: ClientError) => void
}

const GROUPS = ['readers', 'classic'] as const
const REQUEST_MS = 5_000

/** Creates the clients of a run. They connect at `start`. */
export function createWorkload(options: WorkloadOptions): ClientWorkload {
  return new ClientWorkload(options)
}

/** Producers, consumers, group members and transactions, which record every response. */
export class ClientWorkload implements Workload {
  private readonly options: WorkloadOptions
  private readonly random: SeededRandom
  private readonly recorder: Recorder
  private readonly names: Names
  private readonly stopping = new AbortController()
  private readonly commits = new CommitLog()
  private clients: readonly Promise<void>[] = []

  constructor(options: WorkloadOptions) {
    this.options = options
    this.random = new SeededRandom(`clients ${options.seed}`)
    this.recorder = new Recorder(options.nowUs, options.onClientError)
    this.names = new Names(options.prefix ?? 'chaos-')
  }

  get history(): Recorder['history'] {
    return this.recorder.history
  }

  get ledger(): Ledger {
    return this.recorder.ledger
  }

  get progress(): number {
    return this.recorder.progress
  }

  get denied(): AbortSignal {
    return this.recorder.denied
  }

  async start(): Promise<void> {
    await this.once((client) => createTopics(client, this.names))
    const { commits } = this
    const member = (group: (typeof GROUPS)[number]) => (context: ClientContext) =>
      join(context, { group, protocol: group === 'classic' ? 'classic' : 'auto', commits })
    this.clients = [
      this.run('w1', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all' })),
      this.run('w2', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all' })),
      this.run('w3', (context) => write(context, { topic: WRITES_TOPIC, acks: 'all', isLarge: true })),
      this.run('q1', (context) => write(context, { topic: QUICK_TOPIC, acks: 1 })),
      this.run('r1', followWrites),
      this.run('r2', followWrites),
      ...['m1', 'm2', 'm3'].map((name) => this.run(name, member('readers'))),
      ...['m4', 'm5'].map((name) => this.run(name, member('classic'))),
      ...GROUPS.map((group) => this.run(`${group}-offsets`, (context) => watchCommitted(context, group))),
      ...['t1', 't2'].map((name) => this.run(name, transfer)),
      ...['c1', 'c2'].map((name) => this.run(name, copy)),
      this.run('l1', followLedger),
    ]
  }

  async quiesce(): Promise<void> {
    this.stopping.abort()
    await Promise.all(this.clients)
  }

  async readAll(timeoutMs: number): Promise<void> {
    const signal = AbortSignal.any([AbortSignal.timeout(Math.ceil(timeoutMs)), this.denied])
    await readEverything(this.context('final', signal), GROUPS)
  }

  async close(): Promise<void> {
    await this.quiesce()
    this.commits[Symbol.dispose]()
    if (this.options.deletesAll === true) await this.once((client) => deleteAll(client, this.names))
  }

  private run(name: string, client: (context: ClientContext) => Promise<void>): Promise<void> {
    return client(this.context(name, this.stopping.signal))
  }

  private context(name: string, signal: AbortSignal): ClientContext {
    const { recorder, names, random } = this
    return { name, recorder, names, draw: new Draw(random.fork(name)), signal, connect: () => this.connect(name) }
  }

  private connect(name: string): Client {
    const { bootstrap, connection = {} } = this.options
    return createClient({ ...connection, bootstrap, clientId: name, requestTimeoutMs: REQUEST_MS })
  }

  private async once(use: (client: Client) => Promise<void>): Promise<void> {
    const client = this.connect('chaos')
    try {
      await use(client)
    } finally {
      await client.close(CLOSE)
    }
  }
}
