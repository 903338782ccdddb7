import { randomBytes } from 'node:crypto'
import { Draw } from '@millrace/base'
import { type Client, createClient } from '@millrace/client'
import { countRecords, countTransactionalRecords, isAcknowledged, type Operation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import { acknowledgementTimes } from '../run/availability.ts'
import { MIN_RECORDS, RECOVERY_MS } from '../run/verdict.ts'
import type { Judgement, RecordFacts, Recovery, Workload, WorkloadContext } from '../types.ts'
import { type ClientContext, pauseUntil } from './client-context.ts'
import { type Coverage, type FinalRead, readEverything } from './final-read.ts'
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
/** How long a client may take to stop, for example to leave its group. */
const CLOSE = { timeoutMs: 5_000 }
/** How long the faults wait for the first acknowledged records. */
const START_MS = 120_000
/** The time for the final read of a cluster that has not recovered, so that the report can show what is lost. */
const MIN_READ_MS = 20_000

/** A kind of work that must succeed again after the faults. `missing` says that it has not. */
export type Work = readonly [missing: string, matches: (operation: Operation) => boolean]

/** How the kinds of workloads differ. */
export interface Profile extends Coverage, Pick<RecordFacts, 'isPaced'>, Pick<ClientContext, 'decode'> {
  readonly work: readonly Work[]
}

/** A workload that keeps a history of its operations, and is judged by comparing it with a final read. */
export abstract class RecordedWorkload implements Workload {
  readonly recorder: Recorder
  readonly names: Names
  /** Aborted when no new operations may start. */
  protected readonly stopping = new AbortController()
  protected readonly readAll = readEverything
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
    await using client = this.connect('chaos')
    await createTopics(client, this.names, { ...this.options, topics: this.profile.topics })
    this.startClients()
    const needed = this.profile.isPaced ? MIN_RECORDS : 1
    await pauseUntil(() => this.acknowledgedUs.length >= needed || cluster.signal.aborted, START_MS)
  }

  async check({ isWhole, healedUs }: Recovery): Promise<Judgement> {
    const { profile, failed } = this
    const { history, ledger, denied } = this.recorder
    const work = (): RecordFacts['work'] => {
      const since = history.filter(({ outcome, endedUs }) => outcome === 'ok' && endedUs > healedUs)
      return profile.work.map(([missing, matches]) => ({ missing, hasResumed: since.some(matches) }))
    }
    if (isWhole && this.progress > 0)
      await pauseUntil(() => failed.aborted || work().every(({ hasResumed }) => hasResumed), RECOVERY_MS)
    await this.stopClients()
    // A longer run has more to read.
    const late = AbortSignal.timeout(isWhole ? RECOVERY_MS + Math.round(healedUs / 10_000) : MIN_READ_MS)
    const read = await this.readAll(this.context('final', AbortSignal.any([late, denied])), profile)
    const { totals, examples } = countRecords(history, read.unread)
    // The examples stand for the records that the other checks report under these names.
    const shown = new Set(examples.map(({ invariant }) => invariant))
    if (shown.has('lost-write')) shown.add('unseen')
    const judged = this.judge(read)
    const violations = [...examples, ...judged.violations.filter(({ invariant }) => !shown.has(invariant))]
    const transactionTotals = ledger.finalLogs.length > 0 ? countTransactionalRecords(ledger) : undefined
    const facts = { acknowledgedUs: this.acknowledgedUs, isPaced: profile.isPaced, readProblem: read.problem }
    return { ...judged, violations, records: { ...facts, work: work(), totals, transactionTotals } }
  }

  async close(): Promise<void> {
    await this.stopClients()
    if (this.options.deletesAll !== true || this.cluster === undefined) return
    await using client = this.connect('chaos')
    await deleteAll(client, this.names)
  }

  abstract readonly failed: AbortSignal
  protected abstract readonly profile: Profile
  protected abstract startClients(): void
  /** Resolves when the operations in flight have ended. It may be called twice. */
  protected abstract stopClients(): Promise<void>
  protected abstract judge(read: FinalRead): Judgement

  protected get acknowledgedUs(): Float64Array {
    return acknowledgementTimes(this.recorder.history.filter(isAcknowledged))
  }

  protected context(name: string, signal: AbortSignal): ClientContext {
    const { recorder, names } = this
    const draw = new Draw(new SeededRandom(`clients ${this.cluster.seed}`).fork(name))
    return { name, recorder, names, draw, signal, decode: this.profile.decode, connect: () => this.connect(name) }
  }

  protected connect(name: string): Client {
    const { bootstrap, connection } = this.cluster
    // Warnings are expected during faults, so they go to the log of errors instead of the terminal.
    const warn = (_fields: unknown, message: string): void =>
      this.options.onClientError?.({ client: name, atUs: this.cluster.nowUs(), message, isWarning: true })
    const logger = { debug: () => {}, info: () => {}, warn, error: () => {} }
    const client = createClient({ ...connection, bootstrap, clientId: name, requestTimeoutMs: REQUEST_MS, logger })
    return Object.assign(client, { [Symbol.asyncDispose]: () => client.close(CLOSE) })
  }
}
