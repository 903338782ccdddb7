import {
  type Accepted,
  getOrInsert,
  type PeerStream,
  type Refusal,
  type Steps,
  type Timer,
  type World,
  restoreCount,
} from '@millrace/base'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import type { GroupView, Rebalance } from '@millrace/groups'
import type { TopicImage } from '@millrace/metadata'
import type { Hello } from '@millrace/rpc'
import { SteadyTime } from '../coordinators/runtime/steady-time.ts'
import type { StateLedgers } from '../state-ledgers.ts'
import type { BrokerConfig } from '../types.ts'
import { brokerProperties, topicSettings } from '../replicas/topic-settings.ts'
import { FirstRecords } from './first-records.ts'
import { LogReads, interpolateTimestamp } from './log-reads.ts'
import { type LogInfo, skippedOffsets, computePosition, buildReport, type Retention } from './lag-report.ts'
import { acceptOffsetRequests, type OffsetStreamsDeps } from './offset-streams.ts'
import type { GroupLag, GroupLags, Position } from './types.ts'
import { ScanPacer } from './scan-pacer.ts'
import { SharePositions, type SharePositionsDeps } from './share-positions.ts'
import { BoundsCollector } from './bounds-collector.ts'
import { MonitoredGroups } from './monitored-groups.ts'
import { WatchedGroup } from './watched-group.ts'
import { type WatchedLog, WatchedLogs } from './watched-logs.ts'

/**
 * If the wall clock and the monotonic clock drift apart by more than this, we assume that someone set the wall clock.
 */
const MAX_CLOCK_ERROR_MS = 60_000
/** How many record timestamps one scan reads from the logs. */
const MAX_TIMES = 100
const MIN_SWEEP_SIZE = 1000

export interface LagServiceDeps extends OffsetStreamsDeps, SharePositionsDeps {
  readonly world: World
  readonly config: BrokerConfig
  readonly ledgers: StateLedgers
}

/**
 * Periodically measures the lag of the groups that this broker coordinates. Each scan collects the committed offsets
 * and compares them with the start and end offsets of their logs. A scan pauses regularly, so that it does not delay
 * clients.
 */
export class LagService implements GroupLags {
  scannedMs: number | null = null
  private readonly deps: LagServiceDeps
  private readonly intervalMs: number
  private readonly collector: BoundsCollector
  private readonly pacer: ScanPacer
  private readonly positions: SharePositions
  private readonly times: LogReads
  private readonly firstRecords: FirstRecords
  private readonly groups = new Map<string, WatchedGroup>()
  private logs = new WatchedLogs()
  private time: SteadyTime
  private timer: Timer | null = null
  private scans = 0
  private readonly monitored: MonitoredGroups
  /** Without scans, unmonitored groups are forgotten when this many groups are watched. */
  private sweepSize = MIN_SWEEP_SIZE

  constructor(deps: LagServiceDeps) {
    this.deps = deps
    this.intervalMs = parseInteger(brokerConfigValue(deps.config.properties, 'group.lag.interval.ms'))
    this.monitored = new MonitoredGroups(
      () => deps.groups.views(),
      () => deps.ledgers.monitoringBytes(),
    )
    this.pacer = new ScanPacer(deps.world)
    this.positions = new SharePositions(deps, this.pacer)
    this.times = new LogReads(deps.world.log)
    this.firstRecords = new FirstRecords(deps.world, Math.max(60_000, 3 * this.intervalMs))
    this.time = new SteadyTime(deps.world.clock)
    this.collector = new BoundsCollector(deps, ({ topicId, partition }, { logStart, highWatermark, skips }) => {
      const topic = deps.membership.image.topics.get(topicId)
      const log = topic === undefined ? null : this.logs.find(topic, partition)
      log?.history.addMeasurement({ logStart, logEnd: highWatermark, nowMs: this.nowMs })
      if (log !== null && skips !== undefined) log.skips = new Map(skips.map(({ from, to }) => [from, to]))
    })
  }

  start(): void {
    if (this.intervalMs === 0) return
    this.timer = this.deps.world.timers.after(this.intervalMs * 1000, () => this.begin())
  }

  end(): void {
    this.timer?.cancel()
    this.pacer.end()
    this.collector.end()
    this.times.end()
    this.firstRecords.end()
  }

  /** Accepts a stream on which another broker requests the log bounds of partitions that we lead. */
  accept(hello: Hello, stream: PeerStream): Accepted | Refusal {
    const { world, membership, slots } = this.deps
    return acceptOffsetRequests({ world, membership, slots, firstRecords: this.firstRecords }, hello, stream)
  }

  rebalanced(rebalance: Rebalance): void {
    this.watched(rebalance.groupId).rebalances.add(rebalance)
    if (this.intervalMs > 0 || this.groups.size < this.sweepSize) return
    const ids = new Set(Array.from(this.monitored.visit(), (group) => group?.groupId))
    for (const groupId of this.groups.keys()) if (!ids.has(groupId)) this.groups.delete(groupId)
    this.sweepSize = MIN_SWEEP_SIZE + 2 * this.groups.size
  }

  get unmonitored(): number {
    return this.monitored.omitted.size
  }

  // Reports.

  *all(): Iterable<GroupLag> {
    const retentions = new Map<string, Retention>()
    for (const group of this.monitored.visit()) if (group !== null) yield this.report(group, retentions)
  }

  isMonitored(groupId: string): boolean {
    return !this.monitored.omitted.has(groupId)
  }

  of(group: GroupView): GroupLag {
    const report = this.report(group, new Map())
    if (this.isMonitored(group.groupId)) return report
    const status = 'UNKNOWN'
    return { ...report, status, partitions: report.partitions.map((partition) => ({ ...partition, status })) }
  }

  /** Builds a group's lag report. `retentions` caches each topic's retention settings. */
  private report(group: GroupView, retentions: Map<string, Retention>): GroupLag {
    const logInfo = (name: string, partition: number): LogInfo | null => {
      const topic = this.findTopic(name, partition)
      if (topic === null) return null
      const retention = getOrInsert(retentions, name, () => this.topicRetention(name))
      const log = this.logs.find(topic, partition)
      return {
        history: log?.history ?? null,
        retention,
        restores: restoreCount(topic),
        firstRecord: this.measureLog(log),
      }
    }
    return buildReport(group, {
      positions: this.positions.of(group),
      watched: this.groups.get(group.groupId) ?? null,
      nowMs: this.nowMs,
      logInfo,
    })
  }

  /**
   * Refreshes a log's bounds if this broker has a replica. Returns a function that finds the next readable record,
   * using that replica or the leader's last response.
   */
  private measureLog(log: WatchedLog | null): LogInfo['firstRecord'] {
    const replica = log === null ? null : this.collector.lookUpLocal(log)
    return (offset) => (replica === null ? (log?.skips.get(offset) ?? offset) : this.firstRecords.from(replica, offset))
  }

  /** Returns the topic, or null if it or the partition does not exist. */
  private findTopic(name: string, partition: number): TopicImage | null {
    const topic = this.deps.membership.image.topicByName(name)
    return topic === null || partition >= topic.partitions.length ? null : topic
  }

  private topicRetention(topic: string): Retention {
    const { config: own, membership } = this.deps
    const { image } = membership
    const { config } = topicSettings(image, topic, brokerProperties(image, own.nodeId, own.properties))
    const deletes = config.cleanupPolicy.includes('delete')
    return deletes ? { ms: config.retentionMs, bytes: config.retentionBytes } : { ms: -1, bytes: -1 }
  }

  // Scans.

  private begin(): void {
    if (!this.deps.membership.serving()) return this.start()
    this.scans++
    this.followClock()
    this.times.begin(MAX_TIMES)
    this.firstRecords.begin()
    this.positions.refresh(this.nowMs, () =>
      this.pacer.run(this.collect(), () => this.collector.queryLeaders(() => this.compare())),
    )
  }

  private get nowMs(): number {
    return this.time.nowMs()
  }

  /**
   * If the wall clock has jumped, resets our time to match it and discards earlier measurements. We must follow the
   * wall clock, because record ages are computed from producer timestamps.
   */
  private followClock(): void {
    const { clock } = this.deps.world
    if (Math.abs(clock.wallMs() - this.nowMs) <= MAX_CLOCK_ERROR_MS) return
    this.time = new SteadyTime(clock)
    this.logs = new WatchedLogs()
  }

  /** Collects the logs that groups have committed offsets for, each once. */
  private *collect(): Steps {
    yield* this.monitored.select()
    for (const group of this.monitored.visit()) {
      yield
      if (group === null) continue
      for (const commit of this.positions.of(group)) {
        const topic = this.findTopic(commit.topic, commit.partition)
        const log = topic === null ? null : this.logs.mark(topic, commit, this.scans)
        if (log !== null) this.collector.lookUp(log)
        yield
      }
    }
  }

  private compare(): void {
    this.pacer.run(this.comparisons(), () => this.finish())
  }

  private *comparisons(): Steps {
    for (const group of this.monitored.visit()) {
      yield
      if (group === null) continue
      const watched = this.watched(group.groupId)
      for (const commit of this.positions.of(group)) {
        this.compareOne(watched, commit)
        yield
      }
      watched.endScan(this.scans)
    }
  }

  private compareOne(watched: WatchedGroup, commit: Position): void {
    const { topic, partition, offset } = commit
    const found = this.findTopic(topic, partition)
    const log = found === null ? null : this.logs.find(found, partition)
    const firstRecord = this.measureLog(log)
    const last = offset < 0 ? null : (log?.history.last ?? null)
    const id = found?.id ?? null
    if (log === null || last === null) return watched.addCommit(commit, { id, logEnd: null, nowMs: this.nowMs })
    const { next } = computePosition(offset, last.logStart, firstRecord)
    // Subtract the offsets that have no readable record, so that they do not affect the group's status.
    watched.addCommit(commit, { id, logEnd: last.logEnd - skippedOffsets(commit, next), nowMs: this.nowMs })
    if (commit.share !== undefined) commit.share.logEnd = last.logEnd
    if (next < last.logEnd && log.history.needsTimestamp(next, 2 * this.intervalMs)) this.readTimestamp(log, next)
  }

  /** Reads the timestamp of a record, if this broker has it. */
  private readTimestamp({ topicId, partition, history }: WatchedLog, offset: number): void {
    const replica = this.deps.slots.local(topicId, partition)
    if (replica === null || offset >= replica.machine.highWatermark || offset < replica.logStart) return
    const found = (atMs: number): void => {
      if (atMs >= 0) history.addTimestamp(offset, atMs)
    }
    if (offset < replica.log.logStart) replica.estimateTimestamp(offset, found)
    else
      this.times.enqueue({
        replica,
        offset,
        maxBytes: 1,
        arrived: (slice) => found(interpolateTimestamp(slice, offset)),
      })
  }

  private finish(): void {
    for (const [groupId, { scan }] of this.groups) if (scan !== this.scans) this.groups.delete(groupId)
    this.logs.keepOnly(this.scans)
    this.scannedMs = this.nowMs
    this.start()
  }

  private watched(groupId: string): WatchedGroup {
    return getOrInsert(this.groups, groupId, () => new WatchedGroup(this.nowMs, this.scans))
  }
}
