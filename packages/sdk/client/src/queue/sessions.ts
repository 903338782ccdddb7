import { MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { ClosedError } from '../errors.ts'
import type { ClientTimer } from '../world.ts'
import type { WorkerDemand } from './demand.ts'
import type { SharePartition } from './job.ts'
import { type SessionDeps, ShareSession } from './session.ts'

/** What the group has assigned to a worker. Other workers may have the same partitions. */
export type ShareAssignment = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

interface SessionsDeps extends Omit<SessionDeps, 'changed' | 'refreshTopic'> {
  /** Returns how many jobs the worker wants now, or null for none. */
  readonly demand: (roundTripMs: number) => WorkerDemand | null
  /** Called after each round of requests. */
  readonly stepped: () => void
}

/** The interval of metadata requests while an assigned partition has no known leader. */
const REFRESH_DELAY_MS = 250

/** A worker's share sessions, one per partition leader. All changes of one event loop turn are sent together. */
export class ShareSessions {
  private readonly deps: SessionsDeps
  private readonly sessions = new Map<number, ShareSession>()
  private readonly refresher: MetadataRefresher
  private topics: readonly string[] = []
  private assignment: ShareAssignment = []
  private turn: ClientTimer | null = null
  private timer: ClientTimer | null = null
  private timerMs = Number.POSITIVE_INFINITY
  private refreshTimer: ClientTimer | null = null
  private lacksLeader = false
  private isClosed = false

  constructor(deps: SessionsDeps) {
    this.deps = deps
    this.refresher = new MetadataRefresher(deps.cluster, (denials) => {
      for (const [topic, error] of denials) if (this.topics.includes(topic)) deps.fail(error.needing('read'))
      this.route()
    })
  }

  get isIdle(): boolean {
    return [...this.sessions.values()].every(({ isIdle }) => isIdle)
  }

  /** Why some assigned partitions cannot be fetched, or null if all can. */
  get outage(): string | null {
    if (this.lacksLeader) return 'an assigned partition has no leader'
    return [...this.sessions.values()].find(({ outage }) => outage !== null)?.outage ?? null
  }

  get isSettled(): boolean {
    return [...this.sessions.values()].every(({ isSettled }) => isSettled)
  }

  /**
   * Applies an assignment. Jobs of partitions that are no longer assigned keep their locks and are still acknowledged.
   */
  assign(topics: readonly string[], assignment: ShareAssignment): void {
    const { cluster } = this.deps
    this.topics = topics
    this.assignment = assignment
    for (const topic of topics) if (cluster.isStale(topic)) this.refresher.requestUpdate(topic)
    this.route()
  }

  /** Called after anything that can make a request due. */
  readonly changed = (): void => {
    if (!this.isClosed) this.turn ??= this.deps.cluster.world.afterReading(() => this.step())
  }

  /** Gives up the locks that may have expired. */
  expire(nowMs: number): void {
    for (const { locks } of this.sessions.values()) locks.expire(nowMs)
  }

  /** Ends the sessions at the brokers. Never rejects. */
  async end(): Promise<void> {
    await Promise.all(Array.from(this.sessions.values(), (session) => session.end()))
  }

  /** Closes the connections, which releases the remaining locks. */
  close(): void {
    this.isClosed = true
    for (const timer of [this.turn, this.timer, this.refreshTimer]) timer?.cancel()
    for (const session of this.sessions.values()) session.close(new ClosedError('the queue was closed'))
  }

  /** Divides the demand among the brokers, and sends the requests that are due. */
  private step(): void {
    const { cluster, demand, stepped } = this.deps
    const nowMs = cluster.world.now()
    this.turn = null
    const sessions = [...this.sessions.values()]
    const supplies = sessions.map(({ supply }) => supply).filter(({ topics }) => topics.size > 0)
    const wanted = demand(Math.max(0, ...supplies.map(({ roundTripMs }) => roundTripMs)))
    const total = wanted && { ...wanted, maxBytes: Math.min(wanted.maxBytes, cluster.options.maxFrameBytes / 2) }
    for (const session of sessions)
      this.wakeAt(session.step(total && session.supply.share(total, supplies), nowMs), nowMs)
    stepped()
  }

  private wakeAt(dueMs: number, nowMs: number): void {
    if (dueMs >= this.timerMs || this.isClosed) return
    this.timer?.cancel()
    this.timerMs = dueMs
    this.timer = this.deps.cluster.world.after(Math.max(1, Math.ceil(dueMs - nowMs)), () => {
      this.timerMs = Number.POSITIVE_INFINITY
      this.changed()
    })
  }

  /** Gives each assigned partition to the session of its leader. */
  private route(): void {
    const { cluster } = this.deps
    if (this.isClosed) return
    const names = new Map(this.topics.map((topic) => [cluster.cachedTopic(topic)?.topicId, topic]))
    const partitions = this.assignment.flatMap(({ topicId, partitions }) =>
      partitions.map((partition): SharePartition => ({ topic: names.get(topicId) ?? '', topicId, partition })),
    )
    const byLeader = Map.groupBy(partitions, ({ topic, partition }) => cluster.leader(topic, partition))
    this.lacksLeader = byLeader.delete(-1)
    if (this.lacksLeader) this.refreshTimer ??= cluster.world.after(REFRESH_DELAY_MS, () => this.refreshMetadata())
    for (const leader of byLeader.keys()) if (!this.sessions.has(leader)) this.open(leader)
    for (const [leader, session] of this.sessions) session.assign(byLeader.get(leader) ?? [])
    this.changed()
  }

  private refreshMetadata(): void {
    this.refreshTimer = null
    for (const topic of this.topics) this.refresher.requestUpdate(topic)
  }

  private open(leader: number): void {
    const refreshTopic = (topic: string): void => this.refresher.requestUpdate(topic)
    this.sessions.set(leader, new ShareSession({ ...this.deps, changed: this.changed, refreshTopic }, leader))
  }
}
