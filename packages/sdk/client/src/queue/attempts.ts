import { deadLetterTopic } from '@millrace/protocol'
import { decide, type FailurePolicy } from '../failure-scope.ts'
import { checkNotSubscribed, DeadLetterWriter, type HandlerFailure } from '../group/handling/dead-letters.ts'
import { DelayedRetries } from '../group/handling/delayed-retries.ts'
import { describeWait, logFailedCall } from '../group/handling/failure-log.ts'
import { failurePolicy, type RecordHandler, RETRY_DEFAULTS } from '../group/handling/options.ts'
import { RecordBackups } from '../group/handling/record-backups.ts'
import { observedHandler, type RawHandler, type RunDeps } from '../group/handling/run-handler.ts'
import { withDefaults } from '../options.ts'
import { readRetried, type Retried } from '../records/retried.ts'
import { backoff } from '../retry.ts'
import { isAccessError } from '../security/authorization-error.ts'
import { describeThrown } from '../thrown.ts'
import { sleep } from '../world.ts'
import type { ShareGroupConfig } from './group-config.ts'
import { type Job, JobContext } from './job.ts'
import type { Acknowledgement, QueueOptions, QueueRunOptions } from './options.ts'

export interface AttemptDeps<K, V> extends Pick<RunDeps<K, V>, 'cluster' | 'group' | 'decoder' | 'signal'> {
  readonly topics: QueueOptions['topics']
  readonly config: Pick<ShareGroupConfig, 'deliveryLimit' | 'isLimitKnown' | 'deadLetterTopic'>
}

/** The outcome of an attempt: an acknowledgement, or a delayed retry of either the handler or the dead letter write. */
export type Verdict = Acknowledgement['type'] | { readonly delayMs: number; readonly next: 'retry' | 'dead letter' }

const WRITE_RETRY_MS = 5_000
const WAIT_BACKOFF = { backoffMs: 1_000, backoffMaxMs: 10_000 }
const MAX_WARNINGS = 100

/**
 * Calls the handler, and decides what happens to the record.
 *
 * Releasing a record can use up one of its deliveries, and the broker silently drops a record that reaches the
 * delivery limit without being accepted or rejected. Near the limit, a worker therefore keeps a failed record and
 * retries it locally. The remaining deliveries are reserved in case workers crash, and the final delivery is used only
 * to write the record to `deadLetter`.
 */
export class Attempts<K, V> {
  private readonly policy: FailurePolicy
  private readonly deps: AttemptDeps<K, V>
  private readonly retry: typeof RETRY_DEFAULTS
  private readonly handler: RawHandler
  private readonly deadLetter: QueueRunOptions['deadLetter']
  private readonly writer: DeadLetterWriter
  private readonly retries: DelayedRetries | null
  private readonly backups = new RecordBackups()
  private isFormatWaiting = false
  /** The last authorization error of a dead letter write. */
  private lastRefusal: string | null = null
  /** The reasons for waits that were already warned about. The set is cleared when a job succeeds after a wait. */
  private readonly warned = new Set<string>()

  constructor(deps: AttemptDeps<K, V>, options: QueueRunOptions, handler: RecordHandler<K, V>) {
    const { deadLetter, retry = {}, ...others } = options
    this.deps = deps
    this.retries = DelayedRetries.of(deps, retry)
    this.retry = withDefaults(RETRY_DEFAULTS, retry)
    this.policy = { ...failurePolicy({ ...others, retry }), exhausted: 'dead letter', denied: 'wait' }
    this.handler = observedHandler(deps, handler)
    this.deadLetter = deadLetter
    const topic = deadLetter || deadLetterTopic(deps.group)
    if (deadLetter !== false) checkNotSubscribed(deps.group, deps.topics, topic)
    this.writer = new DeadLetterWriter({ ...deps, topic })
  }

  /**
   * Checks that the dead letter topic and the retry topic are usable, if they are configured. Returns the topics to
   * subscribe to. The automatic dead letter topic is created only when a job needs it.
   */
  async prepare(): Promise<QueueOptions['topics']> {
    const { topics } = this.deps
    if (typeof this.deadLetter === 'string') await this.writer.prepare()
    return (await this.retries?.prepare(topics)) ?? topics
  }

  /** The topic to which this worker writes dead letters, or null. It is known once the group's configs are read. */
  get deadLetterTopic(): string | null {
    return this.deadLetters === null ? null : this.deadLetter || deadLetterTopic(this.deps.group)
  }

  /** Whether the record goes to `deadLetter` without a call of the handler. */
  isDeadLetter({ failure, deliveryCount, attempt }: Job): boolean {
    const isLast = deliveryCount >= this.deps.config.deliveryLimit && attempt === deliveryCount
    return failure !== null || (this.deadLetters !== null && isLast)
  }

  /** Rejects if this process cannot handle any job, which stops the worker and releases its jobs. */
  async run(job: Job): Promise<Verdict> {
    const { cluster, decoder, signal } = this.deps
    job.isAtFault = false
    if (this.isDeadLetter(job)) return this.giveUp(job, job.failure ?? exhausted(job))
    const loading = decoder.prepare([job.record], cluster.options.retryTimeoutMs)
    if (loading !== undefined && !(await this.awaitFormats(job, loading))) return 'release'
    const { counts } = cluster.options.telemetry
    job.wait = null
    for (let waits = 0; ; waits++) {
      const backup = this.backups.save(job.record)
      const retried = this.retried({ record: backup.copy, attempt: job.attempt })
      try {
        this.retries?.checkOrigin(retried)
        await this.handler(retried.record, job.record, new JobContext(job, retried.failures + 1))
        counts.recordsHandled++
        if (waits > 0) this.warned.clear()
        return 'accept'
      } catch (error) {
        this.backups.restore(backup)
        counts.handlerErrors++
        if (job.loss !== null) return 'release'
        job.wait = null
        const { action } = decide(error, retried.failures + 1, this.policy)
        if (action === 'stop' && signal.aborted) return 'release'
        // On Apache Kafka, a restart uses up a delivery, so a job near the limit waits until it counts as a stall.
        if (action === 'stop' && !this.isSuspect(job)) throw error
        if (action === 'retry' || action === 'dead letter') return this.afterFailure(job, error, action)
        if (!(await this.wait(job, error, waits))) return 'release'
      } finally {
        this.backups.release(backup)
      }
    }
  }

  /**
   * Whether a job is safe to release, because it is known to have at least two deliveries left before the delivery
   * limit.
   */
  mayRelease(job: Job): boolean {
    const { deliveryLimit, isLimitKnown } = this.deps.config
    return isLimitKnown && job.deliveryCount + 1 < deliveryLimit
  }

  /**
   * Whether the job has been delivered so often that it is suspected of crashing workers. Such a job must run alone
   * (see `Isolation`).
   */
  isSuspect(job: Job): boolean {
    return job.deliveryCount >= this.firstSuspectDelivery
  }

  /**
   * Whether a failed job is released for any worker to retry. If false, this worker retries it. The job is kept if
   * releasing it would raise its delivery count to `firstSuspectDelivery`. It would then be wrongly suspected of
   * crashing workers, and would have to run alone (see `Isolation`).
   */
  retriesElsewhere(job: Job): boolean {
    return this.mayRelease(job) && job.deliveryCount + 1 < this.firstSuspectDelivery
  }

  async close(): Promise<void> {
    await Promise.all([this.writer.close(), this.retries?.close()])
  }

  /**
   * The writer of dead letters, or null if failed jobs are rejected: the application discards them, or leaves them to
   * the dead letter topic that the group has on the broker.
   */
  private get deadLetters(): DeadLetterWriter | null {
    const isWritten = this.deadLetter ?? this.deps.config.deadLetterTopic === null
    return isWritten === false ? null : this.writer
  }

  private retried({ record, attempt }: Pick<Job, 'record' | 'attempt'>): Retried {
    return this.retries === null ? { record, failures: attempt - 1 } : readRetried(record)
  }

  /**
   * The lowest delivery count at which a record is suspected of crashing workers. This is the second-to-last delivery
   * that the handler can get, but at least 2. With a delivery limit of 5 it is 4, or 3 if the last delivery is reserved
   * for writing the dead letter.
   */
  private get firstSuspectDelivery(): number {
    const lastHandled = this.deps.config.deliveryLimit - (this.deadLetters === null ? 0 : 1)
    return Math.max(2, lastHandled - 1)
  }

  /**
   * Waits before retrying a job after an authorization error or the failure of a dependency, which does not count as an
   * attempt. The job stays locked, because releasing it or restarting the worker could use up a delivery. The job also
   * keeps its concurrency slot, so that the worker does not go on to acquire every other job. Resolves with false if
   * the job should no longer be handled.
   */
  private async wait(job: Job, error: unknown, tries: number): Promise<boolean> {
    const { cluster, group, signal } = this.deps
    const { world } = cluster
    const message = describeWait(error)
    if (!this.warned.has(message) && this.warned.size < MAX_WARNINGS) {
      this.warned.add(message)
      world.warn(
        isAccessError(error) ? 'MILLRACE_NOT_AUTHORIZED' : 'MILLRACE_OUTPUT_UNAVAILABLE',
        `group ${group}: ${job.name} is kept and retried, without using up attempts: ${message}`,
      )
    }
    const needsRestart = decide(error, job.attempt, this.policy).health === 'stopped'
    job.wait = { reason: `${job.name} waits: ${message}`, needsRestart, retry: null }
    await sleep(world, backoff({ world, ...WAIT_BACKOFF }, tries), AbortSignal.any([signal, job.signal]))
    job.wait.retry = tries + 1
    return !signal.aborted && job.loss === null
  }

  private afterFailure(job: Job, error: unknown, action: 'retry' | 'dead letter'): Verdict | Promise<Verdict> {
    const { cluster, signal } = this.deps
    const { delayMs: backoffMs, maxDelayMs: backoffMaxMs } = this.retry
    job.isAtFault = true
    // The shutdown may have caused the failure, so release the job to another worker.
    if (signal.aborted && this.mayRelease(job)) return 'release'
    const { record, failures } = this.retried(job)
    logFailedCall(this.deps, { at: record, attempt: failures + 1, error })
    if (action === 'dead letter') return this.giveUp(job, { error, attempts: failures + 1 })
    if (this.retries !== null) return this.retryLater(this.retries, job, error)
    const delayMs = backoff({ world: cluster.world, backoffMs, backoffMaxMs }, job.attempt - 1)
    return { delayMs, next: 'retry' }
  }

  /** Schedules a delayed retry. If that fails, the record stays in the queue and the attempt is not counted. */
  private async retryLater(retries: DelayedRetries, job: Job, error: unknown): Promise<Verdict> {
    const { cluster, group, signal } = this.deps
    const retried = this.retried(job)
    try {
      if (await retries.schedule(retried, error)) return 'accept'
    } catch (cause) {
      const problem = `group ${group}: the retry of ${job.name} cannot be scheduled, so it is attempted again soon: ${String(cause)}`
      if (!signal.aborted && job.attempt === 1) cluster.world.warn('MILLRACE_RETRY_WAITS', problem)
      job.isAtFault = false
      return { delayMs: WRITE_RETRY_MS, next: 'retry' }
    }
    return this.giveUp(job, { error, attempts: retried.failures + 1 })
  }

  /**
   * Writes a failed job to the dead letter topic, or rejects the job if the worker writes none. After the write, the
   * job is acknowledged with `accept`, because `reject` would make the broker write a second dead letter to the share
   * group's own dead letter topic.
   */
  private async giveUp(job: Job, failure: HandlerFailure): Promise<Verdict> {
    if (this.deadLetters === null) return this.reject(job, failure)
    try {
      await this.deadLetters.write(this.retried(job).record, failure)
      return 'accept'
    } catch (error) {
      return this.keep(job, failure, error)
    }
  }

  /**
   * Keeps a job locked after its dead letter could not be written, so that the write can be retried. If the worker
   * stopped instead, each restart would use up one of the job's deliveries, until the broker dropped the record.
   */
  private keep(job: Job, failure: HandlerFailure, error: unknown): Verdict {
    const { cluster, group, signal } = this.deps
    // Warn again if the cause changes, as when the first of two missing ACLs has been granted.
    const refusal = isAccessError(error) ? describeThrown(error).message : null
    const isNew = job.failure === null || (refusal !== null && refusal !== this.lastRefusal)
    this.lastRefusal = refusal ?? this.lastRefusal
    if (isNew && job.loss === null && !signal.aborted)
      cluster.world.warn(
        'MILLRACE_DEAD_LETTER_WAITS',
        `group ${group}: the dead letter of ${job.name} cannot be written. The worker keeps the record and retries. Repair the dead letter topic before you restart the worker, because a restart can use up a delivery. ${String(error)}`,
      )
    job.failure = failure
    job.isAtFault = false
    return { delayMs: WRITE_RETRY_MS, next: 'dead letter' }
  }

  private reject(job: Job, { error, attempts }: HandlerFailure): Verdict {
    const { cluster, config, group } = this.deps
    const { name, message } = describeThrown(error)
    const advice =
      config.deadLetterTopic === null
        ? 'It is discarded because of deadLetter: false.'
        : `The dead letter topic of the group is ${config.deadLetterTopic}.`
    cluster.world.warn(
      'MILLRACE_JOB_REJECTED',
      `group ${group}: ${job.name} is rejected after attempt ${attempts}, and will not be delivered again: ${name}: ${message}. ${advice}`,
    )
    return 'reject'
  }

  /**
   * Waits until the key and value formats have loaded what they need to decode a job, such as a schema. Every error is
   * retried, because if the worker stopped, each restart would use up one of the job's deliveries. Resolves with false
   * if the job should no longer be handled.
   */
  private async awaitFormats(job: Job, first: Promise<void>): Promise<boolean> {
    const { cluster, decoder, signal } = this.deps
    let denials = 0
    for (let loading: Promise<void> | undefined = first; loading !== undefined;) {
      try {
        await loading
        break
      } catch (error) {
        if (signal.aborted || job.loss !== null) return false
        await (isAccessError(error) ? this.wait(job, error, denials++) : this.waitForFormat(job, error as Error))
        loading = decoder.prepare([job.record], cluster.options.retryTimeoutMs)
      }
    }
    this.isFormatWaiting = false
    if (denials > 0) this.warned.clear()
    return job.loss === null
  }

  private async waitForFormat(job: Job, { message }: Error): Promise<void> {
    const { cluster, signal } = this.deps
    const problem = `${job.name} waits, because its format cannot load what it needs: ${message}`
    if (!this.isFormatWaiting) cluster.world.warn('MILLRACE_FORMAT_WAITS', problem)
    this.isFormatWaiting = true
    job.wait = { reason: problem, retry: null }
    await sleep(cluster.world, cluster.options.retryBackoffMaxMs, signal)
  }
}

function exhausted({ deliveryCount }: Job): HandlerFailure {
  const error = new Error(
    `the record was delivered ${deliveryCount - 1} times without a result: its workers stopped or lost the lock (share.delivery.count.limit)`,
  )
  return { error: Object.assign(error, { name: 'DeliveryLimitError', stack: '' }), attempts: deliveryCount - 1 }
}
