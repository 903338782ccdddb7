import type { Address } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type ClientClock, PROCESS_CLOCK } from '@millrace/client/internal'
import type { Finding } from '../finding.ts'
import type { ClusterSnapshot } from '../snapshot.ts'
import type { ClusterView, History } from '../view.ts'
import { BrokersReader } from './brokers-reader.ts'
import { FindingTracker } from './finding-tracker.ts'
import { GroupsReader } from './groups-reader.ts'
import { PROBE_MS } from './liveness.ts'
import { Gaps, type RefreshContext, sentence, timeSlicer } from './refresh-context.ts'
import { emptySeries, Samples } from './samples.ts'
import { takeSnapshot } from './take-snapshot.ts'
import { TopicsReader } from './topics-reader.ts'
import { type NodeEndpoints, TrafficReader } from './traffic-reader.ts'

const MINUTE_MS = 60_000
/** After this long without a page view, the watch slows down. */
const VIEWED_MS = 2 * MINUTE_MS
/** The timeout of a call to the cluster. */
const CALL_MS = 10_000
/** Rates need two readings, so the first refreshes are closer together, until all rates are known. */
const FIRST_EVERY_MS = 2_000
const FIRST_REFRESHES = 5

export interface ClusterWatchOptions {
  /**
   * A client that is authorized to describe the cluster, topics, groups and configs. Data that the client may not read
   * is listed in the snapshot's `gaps`. `ClusterWatch` does not close the client.
   */
  readonly client: Client
  /** The nodes' HTTP endpoints, or null for clusters that have none, such as Apache Kafka. */
  readonly nodes: NodeEndpoints | null
  /** Returns a broker's address for applications, if `client` uses a listener that they cannot use. */
  readonly clientAddress?: (broker: number) => Promise<Address | null>
  /** The clocks and timers. Default: the real ones. */
  readonly world?: ClientClock
  /** The refresh interval while pages are being viewed. A large cluster is read less often. Default 10 s. */
  readonly everyMs?: number
}

/**
 * Maintains a snapshot of a Millrace or Apache Kafka cluster, and an hour of history. Each refresh runs in small
 * slices, so it never blocks the event loop for long. Large clusters are refreshed less often, up to a minute apart.
 */
export class ClusterWatch implements ClusterView {
  snapshot: ClusterSnapshot | null = null
  problem: ClusterView['problem'] = null
  readonly history: History
  private readonly client: Client
  private readonly clientAddress: ClusterWatchOptions['clientAddress']
  private readonly world: ClientClock
  private readonly everyMs: number
  private readonly cluster = new BrokersReader()
  private readonly topics = new TopicsReader()
  private readonly groups: GroupsReader
  private readonly traffic: TrafficReader
  private readonly gaps = new Gaps()
  private readonly memory = new FindingTracker()
  private readonly reports = new Map<string, readonly Finding[]>()
  private readonly written: Samples
  private readonly read: Samples
  private running: AbortController | null = null
  private wake: () => void = () => undefined
  private viewedMs: number
  /** Resolves when the refresh that `refreshAll` has asked for has ended. */
  private requested: PromiseWithResolvers<void> | null = null

  constructor({ client, nodes, clientAddress, world = PROCESS_CLOCK, everyMs = 10_000 }: ClusterWatchOptions) {
    this.client = client
    this.clientAddress = clientAddress
    this.world = world
    this.everyMs = everyMs
    this.groups = new GroupsReader(nodes)
    this.traffic = new TrafficReader(nodes)
    this.written = new Samples(10_000)
    this.read = new Samples(10_000)
    this.viewedMs = world.now()
    this.history = this.buildHistory()
  }

  /** Begins to read the cluster. */
  start(): void {
    if (this.running !== null) return
    this.running = new AbortController()
    void this.run(this.running.signal)
  }

  /** Aborts all calls. The last snapshot stays available. */
  stop(): void {
    this.running?.abort()
    this.running = null
    this.requested?.resolve()
    this.wake()
  }

  /**
   * Signals that a page is being viewed, which keeps refreshes frequent. Without viewers, the snapshot is refreshed
   * only once a minute, or even less often in a large cluster.
   */
  markViewed(): boolean {
    const wasUnseen = !this.isViewed
    this.viewedMs = this.world.now()
    if (wasUnseen) this.wake()
    return !wasUnseen
  }

  refreshAll(): Promise<void> {
    if (this.running === null) return Promise.resolve()
    this.requested ??= Promise.withResolvers()
    this.wake()
    return this.requested.promise
  }

  /**
   * Adds external findings to future snapshots, such as failed connector tasks (`taskFailed`) or expiring certificates
   * (`expiryFinding`). They replace the earlier findings from the same source.
   */
  report(source: string, findings: readonly Finding[]): void {
    this.reports.set(source, findings)
  }

  private get isViewed(): boolean {
    return this.world.now() - this.viewedMs < VIEWED_MS
  }

  /**
   * Returns the pause before the next refresh. To limit the load, the pause grows with the cluster: one second per
   * thousand partitions while a page is being viewed, and ten seconds per thousand otherwise.
   */
  private pauseMs(tookMs: number, everyMs: number): number {
    let sizeMs = 0
    for (const { metadata } of this.topics.trackers.values()) sizeMs += metadata.partitions.length
    if (!this.isViewed) return Math.max(MINUTE_MS, 10 * sizeMs)
    return Math.max(everyMs - tookMs, Math.min(Math.max(tookMs, sizeMs), MINUTE_MS))
  }

  private async run(signal: AbortSignal): Promise<void> {
    for (let refreshes = 1; !signal.aborted; refreshes++) {
      const hadSnapshot = this.snapshot !== null
      const begunMs = this.world.now()
      const { requested } = this
      this.requested = null
      if (requested !== null) for (const reader of [this.cluster, this.topics, this.groups]) reader.markDue()
      await this.refresh(signal).then(
        () => (this.problem = null),
        (error: Error) => this.failed(error, signal),
      )
      requested?.resolve()
      const tookMs = this.world.now() - begunMs
      const hurries = refreshes <= FIRST_REFRESHES && (!hadSnapshot || this.traffic.isMissingRates)
      if (hurries) this.traffic.markDue()
      const everyMs = hurries ? Math.min(this.everyMs, FIRST_EVERY_MS) : this.everyMs
      if (!signal.aborted && this.requested === null)
        await this.sleep(this.problem === null ? this.pauseMs(tookMs, everyMs) : everyMs)
    }
  }

  private async refresh(signal: AbortSignal): Promise<void> {
    const { client, cluster, gaps, groups, topics, world } = this
    const takenMs = world.wallMs()
    const limits = { signal, timeoutMs: CALL_MS }
    const context = {
      client,
      admin: client.admin,
      world,
      gaps,
      slices: timeSlicer(world),
      limits,
      silent: new Set<number>(),
    }
    await cluster.probe(context)
    if (cluster.silent.size > 0 || cluster.quorum === 'none') {
      // Calls that need a dead node run into their timeout, so show at once what is dead, and wait less for the rest.
      limits.timeoutMs = PROBE_MS
      if (this.snapshot !== null) await this.publish(context, this.snapshot.takenMs)
    }
    await cluster.refresh(context)
    await topics.refresh(context, cluster.running)
    await groups.refresh(context, topics.trackers)
    const trackers = { brokers: cluster.trackers, topics: topics.trackers, groups: groups.trackers }
    await this.traffic.refresh(context, { ...trackers, running: cluster.running })
    await groups.readLostMembers(context)
    const snapshot = await this.publish(context, takenMs)
    this.written.add(world.wallMs(), totalTraffic(snapshot, 'writtenPerSecond'))
    this.read.add(world.wallMs(), totalTraffic(snapshot, 'readPerSecond'))
  }

  private async publish(context: RefreshContext, takenMs: number): Promise<ClusterSnapshot> {
    const { cluster, groups, memory, topics } = this
    const { ending } = this.traffic
    const isNew = ({ kind, subject }: Finding): boolean =>
      !ending.some((other) => other.kind === kind && other.subject?.name === subject?.name)
    const reported = [...ending, ...[...this.reports.values()].flat().filter(isNew)]
    const missing = [...groups.waiting, ...this.traffic.waiting.uses()].filter(
      ({ topic }) => !topics.trackers.has(topic),
    )
    const snapshot = await takeSnapshot(
      { cluster, topics, groups: groups.trackers, memory, reported, missing },
      context,
    )
    const brokers = await Promise.all(
      snapshot.brokers.map(async (broker) => ({ ...broker, ...(await this.clientAddress?.(broker.id)) })),
    )
    context.limits.signal?.throwIfAborted()
    this.snapshot = { ...snapshot, brokers, takenMs }
    return this.snapshot
  }

  private failed(error: Error, signal: AbortSignal): void {
    if (signal.aborted) return
    const sinceMs = this.problem?.sinceMs ?? this.world.wallMs()
    this.problem = { sinceMs, message: `The cluster cannot be read: ${sentence(error.message)}` }
  }

  private sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.world.after(ms, () => this.wake()).unref()
      this.wake = () => {
        timer.cancel()
        this.wake = () => undefined
        resolve()
      }
    })
  }

  private buildHistory(): History {
    const { written, read } = this
    const others = MINUTE_MS
    return {
      get written() {
        return written.series()
      },
      get read() {
        return read.series()
      },
      diskUsage: (broker) => this.cluster.trackers.get(broker)?.usedSamples.series() ?? emptySeries(others),
      produceMs: (broker, phase) =>
        this.cluster.trackers.get(broker)?.phaseSamples.get(phase)?.series() ?? emptySeries(others),
      activity: (broker) => this.cluster.trackers.get(broker)?.activity ?? null,
      offsetLag: (group) => this.groups.trackers.get(group)?.unreadSamples.series() ?? emptySeries(others),
      timeLag: (group) => this.groups.trackers.get(group)?.behindSamples.series() ?? emptySeries(others),
      writtenTo: (topic) => this.topics.trackers.get(topic)?.writtenSamples?.series() ?? emptySeries(others),
    }
  }
}

/**
 * Returns the cluster's traffic from the brokers' counters, falling back to the sum over topics. Returns null if
 * neither is known.
 */
function totalTraffic(
  { brokers, topics }: ClusterSnapshot,
  direction: 'writtenPerSecond' | 'readPerSecond',
): number | null {
  const sumOf = (values: Iterable<number | null>): number | null => {
    let sum: number | null = null
    for (const value of values) if (value !== null) sum = (sum ?? 0) + value
    return sum
  }
  return (
    sumOf(brokers.map((broker) => broker[direction])) ?? sumOf(Array.from(topics.values(), (topic) => topic[direction]))
  )
}
