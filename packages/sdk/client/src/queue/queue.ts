import { MillraceError } from '@millrace/base'
import { CLOSE_OPTIONS, type CloseOptions, closingSignal } from '../closing.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { Coordinators } from '../cluster/coordinators.ts'
import { FETCHING_DEFAULTS } from '../consumer/options.ts'
import { ClosedError } from '../errors.ts'
import { checkNotSubscribed } from '../group/handling/dead-letters.ts'
import type { RecordHandler } from '../group/handling/options.ts'
import { SubscribedTopics } from '../group/membership/subscribed-topics.ts'
import { Shutdown } from '../group/shutdown.ts'
import { type Health, HealthMonitor, type HealthSample } from '../health/monitor.ts'
import { check, HANDLER, validOrDefaults } from '../options.ts'
import { RecordDecoder } from '../records/decoder.ts'
import { Attempts } from './attempts.ts'
import { CommittedJobs } from './committed-jobs.ts'
import { DeadLetterAccess } from './dead-letter-access.ts'
import { EarliestStart } from './earliest-start.ts'
import { ShareGroupConfig } from './group-config.ts'
import type { Job } from './job.ts'
import { ShareMember } from './member.ts'
import { QUEUE_OPTIONS, QUEUE_RUN_OPTIONS, type QueueOptions, type QueueRunOptions } from './options.ts'
import { checkReadAccess } from './read-access.ts'
import { ShareSessions } from './sessions.ts'
import { Worker } from './worker.ts'

/**
 * How long a closing worker continues to start jobs that it has already acquired. Running them is better than releasing
 * them, because a release can use up one of a job's deliveries.
 */
const DRAIN_MS = 1_000

/**
 * A worker of a share group. The broker locks each record for one worker at a time, so there can be more workers than
 * partitions, and records are not handled in order. A record is delivered at least once.
 */
export class Queue<K = Uint8Array, V = Uint8Array> implements AsyncDisposable {
  private readonly cluster: Cluster
  private readonly options: QueueOptions<K, V>
  /** The connections for heartbeats and config requests. */
  private readonly pool: ConnectionPool
  private readonly ending: Shutdown
  private readonly leaving = new AbortController()
  private readonly config: ShareGroupConfig
  private readonly earliest: EarliestStart | null
  private readonly committed: CommittedJobs | null
  private readonly deadLetterAccess: DeadLetterAccess
  private readonly sessions: ShareSessions
  private readonly member: ShareMember
  private readonly monitor: HealthMonitor
  private worker: Worker | null = null
  /** Called after each round of requests while the queue closes. */
  private stepped: (() => void) | null = null

  /** Called by `client.queue`. */
  constructor(cluster: Cluster, options: QueueOptions<K, V>, whenClosed: () => void) {
    check('client.queue', QUEUE_OPTIONS, options)
    this.cluster = cluster
    this.options = options
    this.pool = new ConnectionPool(cluster.options)
    this.ending = new Shutdown(cluster, {
      finish: () => this.finishAndLeave(),
      stopDispatching: () => this.worker?.halt(),
      beforeTimeout: () => this.releaseBlocked(),
      abandon: () => this.sessions.close(),
      closed: () => {
        this.closed()
        whenClosed()
      },
    })
    const identity = { groupId: options.group, memberId: cluster.world.uuid() }
    const context = { cluster, pool: this.pool, group: options.group, signal: this.ending.stopped }
    this.config = new ShareGroupConfig(context)
    this.earliest = options.from === 'latest' ? null : new EarliestStart(context, this.config)
    this.committed = options.committedOnly === false ? null : new CommittedJobs(context, this.config)
    this.deadLetterAccess = new DeadLetterAccess({ ...context, topics: options.topics })
    this.sessions = new ShareSessions({
      cluster,
      identity,
      config: this.config,
      earliest: this.earliest,
      committed: this.committed,
      stopsAtLoss: options.onOutOfRange !== 'earliest',
      demand: (roundTripMs) => this.worker?.demand(roundTripMs) ?? null,
      acquired: (jobs) => this.worker?.add(jobs),
      ended: (job, error) => this.ended(job, error),
      stepped: () => {
        this.worker?.dispatch()
        this.stepped?.()
      },
      fail: this.fail,
    })
    this.member = new ShareMember({
      cluster,
      identity,
      coordinators: new Coordinators(cluster, this.pool),
      signal: closingSignal(this.leaving, cluster.signal),
      assign: (topics, assignment) => this.sessions.assign(topics, assignment),
    })
    const { group, stallTimeoutMs } = options
    this.monitor = new HealthMonitor(cluster, { name: `group ${group}`, stallTimeoutMs, sample: () => this.sample() })
    this.ending.follow(options.signal)
  }

  /**
   * Joins the group, and calls the handler for each record until the queue is closed. Call it only once. The promise
   * rejects if the worker cannot continue, for example because it lacks an ACL.
   *
   * A record is accepted when its handler resolves. If the handler throws, any worker may retry the record after the
   * `retry` delay. After the last attempt or a `NonRetriableError`, the record is written to the dead letter topic (see
   * `deadLetter`).
   */
  async run(options: QueueRunOptions, handler: RecordHandler<K, V>): Promise<void>
  async run(handler: RecordHandler<K, V>): Promise<void>
  async run(first: QueueRunOptions | RecordHandler<K, V>, second?: RecordHandler<K, V>): Promise<void> {
    const [options, handler] = typeof first === 'function' ? [{}, first] : [first, second as RecordHandler<K, V>]
    check('queue.run', QUEUE_RUN_OPTIONS, options)
    check('queue.run', HANDLER, { handler })
    if (this.worker !== null)
      throw new MillraceError('REQUEST_REFUSED', 'This queue has already been started.', {
        fix: 'Raise concurrency, or call client.queue again for another worker.',
      })
    const { cluster, config, ending } = this
    const { stopped: signal } = ending
    if (signal.aborted) return ending.closeAndRethrow()
    const decoder = new RecordDecoder(this.options, cluster.retryPolicy(signal))
    const { group, topics } = this.options
    const attempts = new Attempts({ cluster, group, topics, decoder, config, signal }, options, handler)
    this.worker = this.newWorker(options, attempts)
    ending.follow(options.signal)
    this.join(attempts, options).catch((error: unknown) => {
      if (!signal.aborted) this.fail(error)
    })
    await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }))
    try {
      await ending.closeAndRethrow()
    } finally {
      await attempts.close()
    }
  }

  /** Returns the readiness and liveness of this worker, without waiting for a broker. */
  health(): Health {
    return this.monitor.health()
  }

  /**
   * Stops fetching, leaves the group, waits for the running handlers and acknowledges their records. Never rejects. If
   * handlers are still running after `timeoutMs` (default 30 s), their signals are aborted, the call resolves, and
   * their records are redelivered.
   */
  close(options: CloseOptions = {}): Promise<void> {
    return this.ending.close(validOrDefaults('queue.close', CLOSE_OPTIONS, options).timeoutMs)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private readonly fail = (error: unknown): void => this.ending.fail(error)

  private newWorker({ concurrency = 1 }: QueueRunOptions, attempts: Attempts<K, V>): Worker {
    const { sessions } = this
    return new Worker({
      world: this.cluster.world,
      group: this.options.group,
      concurrency,
      prefetchBytes: this.options.prefetchBytes ?? FETCHING_DEFAULTS.prefetchBytes,
      attempt: (job) => attempts.run(job),
      isDeadLetter: (job) => attempts.isDeadLetter(job),
      mayRelease: (job) => attempts.mayRelease(job),
      retriesElsewhere: (job) => attempts.retriesElsewhere(job),
      isSuspect: (job) => attempts.isSuspect(job),
      isSettled: () => sessions.isSettled,
      mayRenew: () => this.config.mayRenew,
      refresh: () => this.config.refresh(),
      expire: (nowMs) => sessions.expire(nowMs),
      finished: (job) => (job.loss === null ? sessions.changed() : this.report(job, job.loss)),
      changed: sessions.changed,
      fail: this.fail,
    })
  }

  private async join(attempts: Attempts<K, V>, { deadLetter }: QueueRunOptions): Promise<void> {
    const { config, member } = this
    const { stopped } = this.ending
    // Exclude the dead letter topics. A worker that read its own dead letters would loop until the disks are full.
    const isOwn = (topic: string): boolean => topic === deadLetter || topic === config.deadLetterTopic
    await member.check()
    const subscribed = new SubscribedTopics(this.cluster, await attempts.prepare(), isOwn)
    await subscribed.checkAccess(this.options.group, stopped)
    // Run this before `config.start`, so that an authorization error names the one ACL that covers both calls.
    await this.earliest?.prepare(subscribed)
    await this.committed?.prepare()
    await config.start()
    if (typeof deadLetter !== 'string')
      checkNotSubscribed(this.options.group, this.options.topics, config.deadLetterTopic)
    if (attempts.deadLetterTopic !== null) await this.deadLetterAccess.prepare(attempts.deadLetterTopic)
    // Resolve the topic patterns after reading the group's config. The config names the group's dead letter topic,
    // which the patterns must exclude.
    const topics = await subscribed.names()
    await checkReadAccess(
      { cluster: this.cluster, pool: this.pool, group: this.options.group, signal: stopped },
      topics,
    )
    if (stopped.aborted) return
    member.subscribe(topics)
    const following = subscribed.follow(topics, stopped, (names) => member.subscribe(names))
    await Promise.all([member.run(), config.follow(), following])
  }

  /** Called when the broker has responded to a job's acknowledgement, or the job's lock is lost. */
  private ended(job: Job, error: Error | null): void {
    const isFinished = error === null && job.outcome !== 'release'
    if (!isFinished && job.deliveryCount >= this.config.deliveryLimit)
      this.cluster.world.warn(
        'MILLRACE_JOB_EXHAUSTED',
        `group ${this.options.group}: the last delivery of ${job.name} ended without a confirmed result (${error?.message ?? 'the worker is closing'}), so it may not be delivered again. Raise share.delivery.count.limit of the group.`,
      )
    if (job.outcome === null) this.worker?.lost(job)
    else this.report(job, error)
  }

  private report({ record, attempt, outcome: type }: Job, error: Error | null): void {
    const { onAcknowledged } = this.options
    if (onAcknowledged === undefined || type === null) return
    const { topic, partition, offset } = record
    try {
      const result = onAcknowledged({ topic, partition, offset, attempt, type, error })
      if (result instanceof Promise) result.catch(this.fail)
    } catch (thrown) {
      this.fail(thrown)
    }
  }

  private async finishAndLeave(): Promise<void> {
    const { worker, sessions } = this
    if (worker === null) return
    worker.drain()
    // Leave the group first, so that the partitions are reassigned while the handlers finish. The locks stay valid.
    this.leaving.abort()
    const left = this.member.leave()
    const draining = this.cluster.world.after(DRAIN_MS, () => worker.endDrain()).unref()
    await new Promise<void>((resolve) => {
      this.stepped = () => void (worker.isIdle && sessions.isIdle && resolve())
      sessions.changed()
    })
    draining.cancel()
    await Promise.all([sessions.end(), left])
  }

  /**
   * Releases the running jobs that an outage holds up, because the end of the session would use up their deliveries. A
   * handler that hangs without an outage still uses one up. As for liveness, any outage of the client excuses it.
   */
  private releaseBlocked(): void {
    for (const job of this.worker?.running ?? []) {
      if (job.loss !== null || (job.wait === null && this.cluster.outages.affected.size === 0)) continue
      job.lose(new ClosedError('the queue was closed during an outage'))
      job.isAtFault = false
      job.outcome = 'release'
    }
    this.sessions.changed()
  }

  private sample(): HealthSample {
    const { ending, member, sessions, worker } = this
    if (ending.stopped.aborted) return { failure: ending.failure, notReady: 'closing' }
    if (worker === null) return { notReady: 'not started' }
    const [wait = null] = [...worker.running].flatMap((job) => job.wait?.reason ?? [])
    const outage = member.outage ?? sessions.outage
    const notReady = member.isJoined
      ? null
      : (this.committed?.wait ?? this.deadLetterAccess.wait ?? 'joining the group')
    return { notReady, outage, wait, pending: worker.pending }
  }

  private closed(): void {
    this.monitor.close()
    this.leaving.abort()
    this.sessions.close()
    this.worker?.halt()
    this.pool.close()
  }
}
