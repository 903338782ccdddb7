import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { checkHistory, checkLedger, Violation } from '@millrace/history-checker'
import type { Judgement, Workload, WorkloadContext } from '../types.ts'
import { RECOVERED, RECOVERY_MS } from '../run/trial.ts'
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

export interface WorkloadOptions {
  /** The prefix of all topic names, group names and transactional IDs. Default `chaos-`. */
  readonly prefix?: string
  /** Whether `close` deletes the topics and groups. */
  readonly deletesAll?: boolean
  /** Called with the errors that clients get. The clients continue. */
  readonly onClientError?: (reportError: ClientError) => void
}

const GROUPS = ['readers', 'classic'] as const
const REQUEST_MS = 5_000

/**
 * The minimum time allowed for the final read. It is granted even if the cluster did not recover in time, so that the
 * report can show which records are lost.
 */
const MIN_READ_MS = 20_000
/** Faults begin when the clients have completed this many operations. */
const FIRST_OPERATIONS = 100

/** Producers, consumers, group members and transactions, which record every response. */
export class ClientWorkload implements Workload {
  private readonly options: WorkloadOptions
  private cluster!: WorkloadContext
  private readonly recorder: Recorder
  private readonly names: Names
  private readonly stopping = new AbortController()
  private readonly commits = new CommitLog()
  private clients: readonly Promise<void>[] = []

  constructor(options: WorkloadOptions) {
    this.options = options
    this.recorder = new Recorder(() => this.cluster.nowUs(), options.onClientError)
    this.names = new Names(options.prefix ?? 'chaos-')
  }

  get history(): Recorder['history'] {
    return this.recorder.history
  }

  get prefix(): string {
    return this.names.prefix
  }

  get failed(): AbortSignal {
    return this.denied
  }

  get progress(): number {
    return this.recorder.progress
  }

  get denied(): AbortSignal {
    return this.recorder.denied
  }

  async start(cluster: WorkloadContext): Promise<void> {
    this.cluster = cluster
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
    for (let tries = 0; tries < 600 && this.progress < FIRST_OPERATIONS && !cluster.signal.aborted; tries++)
      await sleep(100)
  }

  hasViolation(): boolean {
    return checkHistory(this.history).length > 0
  }

  async check({ healedUs }: Parameters<Workload['check']>[0]): Promise<Judgement> {
    await this.quiesce()
    const leftMs = RECOVERY_MS - Math.round((this.cluster.nowUs() - healedUs) / 1_000)
    const signal = AbortSignal.any([AbortSignal.timeout(Math.max(leftMs, MIN_READ_MS)), this.denied])
    try {
      await readEverything(this.context('final', signal), GROUPS)
    } catch (error) {
      const seen = checkHistory(this.history.filter(({ final }) => final !== true))
      return { violations: [new Violation('unreadable', `${RECOVERED} ${(error as Error).message}`), ...seen] }
    }
    return { violations: [...checkHistory(this.history), ...checkLedger(this.recorder.ledger)] }
  }

  private async quiesce(): Promise<void> {
    this.stopping.abort()
    await Promise.all(this.clients)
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
    const { recorder, names } = this
    const random = new SeededRandom(`clients ${this.cluster.seed}`)
    return { name, recorder, names, draw: new Draw(random.fork(name)), signal, connect: () => this.connect(name) }
  }

  private connect(name: string): Client {
    const { bootstrap, connection } = this.cluster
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
