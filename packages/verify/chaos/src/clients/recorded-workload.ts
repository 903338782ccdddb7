import { randomBytes } from 'node:crypto'
import { Draw } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import {
  countRecords,
  countTransactionalRecords,
  type Operation,
  type Totals,
  Violation,
} from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import { RECOVERED, RECOVERY_MS } from '../run/trial.ts'
import type { Judgement, Recovery, Workload, WorkloadContext } from '../types.ts'
import { CLOSE, type ClientContext, pauseUntil } from './client-context.ts'
import type { FinalRead } from './final-read.ts'
import { type ClientError, Recorder } from './recorder.ts'
import { createTopics, deleteAll, Names, type TopicSettings } from './topics.ts'

export interface WorkloadOptions extends TopicSettings {
  /** The prefix of all topic names, group names and transactional IDs. Default `chaos-`. */
  readonly prefix?: string
  /** Whether `close` deletes the topics and groups. The prefix then gets a random part, to spare other runs. */
  readonly deletesAll?: boolean
  /** Called with the errors that clients get. The clients continue. */
  readonly onClientError?: (error: ClientError) => void
}

const REQUEST_MS = 5_000
/** The time for the final read of a cluster that has not recovered, so that the report can show what is lost. */
const MIN_READ_MS = 20_000

/** A kind of work that must succeed again after the faults. `missing` says that it has not. */
export interface Work {
  readonly missing: string
  readonly matches: (operation: Operation) => boolean
}

/** A workload that keeps a history of its operations, and is judged by comparing it with a final read. */
export abstract class RecordedWorkload implements Workload {
  readonly recorder: Recorder
  readonly names: Names
  /** The result of comparing the history with the final read. Null until `check` has done that. */
  totals: Totals | null = null
  /** The same for the records of transactions. Null if they were not all read. */
  transactionTotals: Totals | null = null
  protected cluster!: WorkloadContext
  private readonly options: WorkloadOptions

  constructor(options: WorkloadOptions) {
    this.options = options
    this.recorder = new Recorder(() => this.cluster.nowUs(), options.onClientError)
    const { prefix = 'chaos-', deletesAll = false } = options
    this.names = new Names(deletesAll ? `${prefix}${randomBytes(4).toString('hex')}-` : prefix)
  }

  get progress(): number {
    return this.recorder.progress
  }

  async start(cluster: WorkloadContext): Promise<void> {
    this.cluster = cluster
    await this.once((client) => createTopics(client, this.names, { ...this.options, topics: this.topics }))
    await this.startClients()
  }

  async check(recovery: Recovery): Promise<Judgement> {
    const { history, ledger } = this.recorder
    const isLate = ({ outcome, endedUs }: Operation): boolean => outcome === 'ok' && endedUs > recovery.healedUs
    const findStuck = (): Work | undefined =>
      this.work.find(({ matches }) => history.findLast((entry) => isLate(entry) && matches(entry)) === undefined)
    if (recovery.isWhole && this.progress > 0)
      await pauseUntil(() => findStuck() === undefined || this.failed.aborted, RECOVERY_MS)
    await this.stopClients()
    // A longer run has more to read.
    const readMs = recovery.isWhole ? RECOVERY_MS + Math.round(recovery.healedUs / 10_000) : MIN_READ_MS
    const signal = AbortSignal.any([AbortSignal.timeout(readMs), this.recorder.denied])
    const read = await this.readAll(this.context('final', signal))
    const { totals, examples } = countRecords(history, read.unread)
    this.totals = totals
    if (ledger.finalLogs.length > 0) this.transactionTotals = countTransactionalRecords(ledger)
    const judged = this.judge(read)
    // The examples stand for the records that the other checks report under these names.
    const shown = new Set(
      examples.flatMap(({ invariant }) => (invariant === 'lost-write' ? [invariant, 'unseen'] : [invariant])),
    )
    // If the cluster reports no problem, the cause of an incomplete read may be this machine or its network.
    const proven = examples.filter(({ invariant }) => invariant !== 'unreadable' || !recovery.isWhole)
    const violations = [...proven, ...judged.violations.filter(({ invariant }) => !shown.has(invariant))]
    const reasons = [...(judged.reasons ?? [])]
    const stuck = this.failed.aborted ? undefined : findStuck()
    if (totals.acknowledged === 0) reasons.push('No write was acknowledged.')
    else if (stuck !== undefined) reasons.push(`${stuck.missing} after the faults were healed.`)
    if (read.problem !== null) reasons.push(`The final read is incomplete: ${read.problem}.`)
    if (read.problem !== null && !recovery.isWhole)
      violations.push(new Violation('unreadable', `${RECOVERED} ${read.problem}`))
    return { violations, reasons }
  }

  async close(): Promise<void> {
    await this.stopClients()
    if (this.options.deletesAll === true && this.cluster !== undefined)
      await this.once((client) => deleteAll(client, this.names))
  }

  abstract readonly failed: AbortSignal
  protected abstract readonly topics: readonly string[]
  protected abstract readonly work: readonly Work[]
  protected abstract startClients(): Promise<void>
  /** Resolves when the operations in flight have ended. It may be called twice. */
  protected abstract stopClients(): Promise<void>
  protected abstract readAll(context: ClientContext): Promise<FinalRead>
  protected abstract judge(read: FinalRead): Judgement

  protected context(name: string, signal: AbortSignal): ClientContext {
    const { recorder, names } = this
    const draw = new Draw(new SeededRandom(`clients ${this.cluster.seed}`).fork(name))
    return { name, recorder, names, draw, signal, connect: () => this.connect(name) }
  }

  private connect(name: string): Client {
    const { bootstrap, connection } = this.cluster
    // Warnings are expected during faults, so they go to the log of errors instead of the terminal.
    const warn = (_fields: unknown, message: string): void =>
      this.options.onClientError?.({ client: name, atUs: this.cluster.nowUs(), message, isWarning: true })
    const logger = { debug: () => {}, info: () => {}, warn, error: () => {} }
    return createClient({ ...connection, bootstrap, clientId: name, requestTimeoutMs: REQUEST_MS, logger })
  }

  protected async once(use: (client: Client) => Promise<void>): Promise<void> {
    const client = this.connect('chaos')
    try {
      await use(client)
    } finally {
      await client.close(CLOSE)
    }
  }
}
