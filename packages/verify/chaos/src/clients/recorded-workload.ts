import { Draw } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import { countRecords, isAcknowledged, type Totals, Violation } from '@millrace/history-checker'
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
  /** Whether `close` deletes the topics and groups. */
  readonly deletesAll?: boolean
  /** Called with the errors that clients get. The clients continue. */
  readonly onClientError?: (error: ClientError) => void
}

const REQUEST_MS = 5_000
/**
 * The minimum time allowed for the final read. It is granted even if the cluster did not recover in time, so that the
 * report can show which records are lost.
 */
const MIN_READ_MS = 20_000

/** A workload that keeps a history of its operations, and is judged by comparing it with a final read. */
export abstract class RecordedWorkload implements Workload {
  readonly recorder: Recorder
  readonly names: Names
  /** The result of comparing the history with the final read. Null until `check` has done that. */
  totals: Totals | null = null
  protected cluster!: WorkloadContext
  private readonly options: WorkloadOptions

  constructor(options: WorkloadOptions) {
    this.options = options
    this.recorder = new Recorder(() => this.cluster.nowUs(), options.onClientError)
    this.names = new Names(options.prefix ?? 'chaos-')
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
    const hasRecovered = (): boolean =>
      this.recorder.history.findLast((send) => isAcknowledged(send) && send.endedUs > recovery.healedUs) !== undefined
    if (recovery.isWhole && this.progress > 0)
      await pauseUntil(() => hasRecovered() || this.failed.aborted, RECOVERY_MS)
    await this.stopClients()
    const leftMs = RECOVERY_MS - Math.round((this.cluster.nowUs() - recovery.healedUs) / 1_000)
    const signal = AbortSignal.any([AbortSignal.timeout(Math.max(leftMs, MIN_READ_MS)), this.recorder.denied])
    const read = await this.readAll(this.context('final', signal))
    const { totals, examples } = countRecords(this.recorder.history, read.unread)
    this.totals = totals
    const judged = this.judge(read)
    // The examples stand for the records that the other checks report under these names.
    const shown = new Set(
      examples.flatMap(({ invariant }) => (invariant === 'lost-write' ? [invariant, 'unseen'] : [invariant])),
    )
    // If the cluster reports no problem, the cause of an incomplete read may be this machine or its network.
    const proven = examples.filter(({ invariant }) => invariant !== 'unreadable' || !recovery.isWhole)
    const violations = [...proven, ...judged.violations.filter(({ invariant }) => !shown.has(invariant))]
    const reasons = [...(judged.reasons ?? [])]
    if (totals.acknowledged === 0) reasons.push('No write was acknowledged.')
    else if (!hasRecovered() && !this.failed.aborted)
      reasons.push('No write was acknowledged after the faults were healed.')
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

  private async once(use: (client: Client) => Promise<void>): Promise<void> {
    const client = this.connect('chaos')
    try {
      await use(client)
    } finally {
      await client.close(CLOSE)
    }
  }
}
