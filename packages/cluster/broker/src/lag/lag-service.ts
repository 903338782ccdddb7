import { type Accepted, LIMITS, type PeerStream, type Refusal, type Timer, type World } from '@millrace/base'
import { brokerConfigValue, parseWhole } from '@millrace/settings'
import type { GroupView, Rebalance } from '@millrace/groups'
import type { TopicImage } from '@millrace/metadata'
import type { Hello } from '@millrace/rpc'
import { SteadyTime } from '../coordinators/runtime/steady-time.ts'
import type { BrokerConfig } from '../types.ts'
import { brokerProperties, topicSettings } from '../replicas/topic-settings.ts'
import { FirstRecords } from './first-records.ts'
import { LogReads, timeWithin } from './log-reads.ts'
import { type LogFacts, offsetsPassed, positionOf, reportOf, type Retention } from './lag-report.ts'
import { acceptOffsetRequests, type OffsetStreamsParts } from './offset-streams.ts'
import type { GroupLag, GroupLags, Position } from './types.ts'
import { SharePositions, type SharePositionsParts } from './share-positions.ts'
import { Slices } from './slices.ts'
import { Survey } from './survey.ts'
import { WatchedGroup } from './watched-group.ts'
import { type WatchedLog, WatchedLogs } from './watched-logs.ts'

/** A larger difference means that the wall clock was set. */
const MAX_CLOCK_ERROR_MS = 60_000
/** How many record timestamps one survey reads from the logs. */
const MAX_TIMES = 100

export interface LagServiceParts extends OffsetStreamsParts, SharePositionsParts {
  readonly world: World
  readonly config: BrokerConfig
}

/**
 * Measures at intervals how far the groups of this broker are behind. A survey collects the partitions that they have committed offsets for,
 * finds out where those logs begin and end, and compares every committed offset with its log. It works in slices, so that clients are served
 * in between.
 */
export class LagService implements GroupLags {
  surveyedMs: number | null = null
  private readonly parts: LagServiceParts
  private readonly intervalMs: number
  private readonly survey: Survey
  private readonly slices: Slices
  private readonly positions: SharePositions
  private readonly times: LogReads
  private readonly firstRecords: FirstRecords
  private readonly groups = new Map<string, WatchedGroup>()
  private logs = new WatchedLogs()
  private time: SteadyTime
  private timer: Timer | null = null
  private surveys = 0

  constructor(parts: LagServiceParts) {
    this.parts = parts
    this.intervalMs = parseWhole(brokerConfigValue(parts.config.properties, 'group.lag.interval.ms'))
    this.slices = new Slices(parts.world.timers)
    this.positions = new SharePositions(parts)
    this.times = new LogReads(parts.world.log)
    this.firstRecords = new FirstRecords(parts.world, Math.max(60_000, 3 * this.intervalMs))
    this.time = new SteadyTime(parts.world.clock)
    this.survey = new Survey(parts, ({ topicId, partition }, { logStart, highWatermark, skips }) => {
      const topic = parts.membership.image.topics.get(topicId)
      const log = topic === undefined ? null : this.logs.find(topic, partition)
      log?.history.addMeasurement({ logStart, logEnd: highWatermark, nowMs: this.nowMs })
      if (log !== null && skips !== undefined) log.skips = new Map(skips.map(({ from, to }) => [from, to]))
    })
  }

  start(): void {
    if (this.intervalMs === 0) return
    this.timer = this.parts.world.timers.after(this.intervalMs * 1000, () => this.begin())
  }

  end(): void {
    this.timer?.cancel()
    this.slices.end()
    this.positions.end()
    this.survey.end()
    this.times.end()
    this.firstRecords.end()
  }

  /** Another broker opens a stream to ask about logs that this one leads. */
  accept(hello: Hello, stream: PeerStream): Accepted | Refusal {
    const { world, membership, replicas } = this.parts
    return acceptOffsetRequests({ world, membership, replicas, firstRecords: this.firstRecords }, hello, stream)
  }

  rebalanced(rebalance: Rebalance): void {
    this.watched(rebalance.groupId).rebalances.add(rebalance)
  }

  // Reports.

  *all(): Iterable<GroupLag> {
    const retentions = new Map<string, Retention>()
    for (const group of this.parts.groups.views()) yield this.report(group, retentions)
  }

  of(group: GroupView): GroupLag {
    return this.report(group, new Map())
  }

  /** `retentions` caches the retention of each topic. */
  private report(group: GroupView, retentions: Map<string, Retention>): GroupLag {
    const facts = (name: string, partition: number): LogFacts | null => {
      const topic = this.topicOf(name, partition)
      if (topic === null) return null
      const retention = retentions.get(name) ?? this.retentionOf(name)
      retentions.set(name, retention)
      const log = this.logs.find(topic, partition)
      return { history: log?.history ?? null, retention, firstRecord: this.lookAt(log) }
    }
    return reportOf(group, {
      positions: this.positions.of(group),
      watched: this.groups.get(group.groupId) ?? null,
      nowMs: this.nowMs,
      facts,
    })
  }

  /** Measures a log now if this broker has a replica. Returns how to find its records: there, or in the last response of its leader. */
  private lookAt(log: WatchedLog | null): LogFacts['firstRecord'] {
    const replica = log === null ? null : this.survey.lookUpHere(log)
    return (offset) => (replica === null ? (log?.skips.get(offset) ?? offset) : this.firstRecords.from(replica, offset))
  }

  /** Null if the partition doesn't exist. */
  private topicOf(name: string, partition: number): TopicImage | null {
    const topic = this.parts.membership.image.topicByName(name)
    return topic === null || partition >= topic.partitions.length ? null : topic
  }

  private retentionOf(topic: string): Retention {
    const { config: own, membership } = this.parts
    const { image } = membership
    const { config } = topicSettings(image, topic, brokerProperties(image, own.nodeId, own.properties))
    const deletes = config.cleanupPolicy.includes('delete')
    return deletes ? { ms: config.retentionMs, bytes: config.retentionBytes } : { ms: -1, bytes: -1 }
  }

  // Surveys.

  private begin(): void {
    if (!this.parts.membership.serving()) return this.start()
    this.surveys++
    this.followClock()
    this.times.begin(MAX_TIMES)
    this.firstRecords.begin()
    this.positions.refresh(this.nowMs, () =>
      this.slices.run(this.collect(), LIMITS.lagOffsetsPerTurn, () => this.survey.ask(() => this.compare())),
    )
  }

  private get nowMs(): number {
    return this.time.nowMs()
  }

  /** Ages derive from the producers' timestamps. After the wall clock was set, earlier measurements are invalid. */
  private followClock(): void {
    const { clock } = this.parts.world
    if (Math.abs(clock.wallMs() - this.nowMs) <= MAX_CLOCK_ERROR_MS) return
    this.time = new SteadyTime(clock)
    this.logs = new WatchedLogs()
  }

  /** Collects the logs that groups have committed offsets for, each once. */
  private *collect(): Iterator<number> {
    for (const group of this.parts.groups.views()) {
      yield 1
      for (const commit of this.positions.of(group)) {
        const topic = this.topicOf(commit.topic, commit.partition)
        const log = topic === null ? null : this.logs.mark(topic, commit, this.surveys)
        if (log !== null) this.survey.lookUp(log)
        yield 1
      }
    }
  }

  private compare(): void {
    this.slices.run(this.comparisons(), LIMITS.lagOffsetsPerTurn, () => this.finish())
  }

  private *comparisons(): Iterator<number> {
    for (const group of this.parts.groups.views()) {
      const watched = this.watched(group.groupId)
      yield 1
      for (const commit of this.positions.of(group)) {
        this.compareOne(watched, commit)
        yield 1
      }
      watched.surveyed(this.surveys)
    }
  }

  private compareOne(watched: WatchedGroup, commit: Position): void {
    const { topic, partition, offset } = commit
    const found = this.topicOf(topic, partition)
    const log = found === null ? null : this.logs.find(found, partition)
    const firstRecord = this.lookAt(log)
    const last = offset < 0 ? null : (log?.history.last ?? null)
    const id = found?.id ?? null
    if (log === null || last === null) return watched.addCommit(commit, { id, logEnd: null, nowMs: this.nowMs })
    const { next } = positionOf(offset, last.logStart, firstRecord)
    // For the group's status, offsets without a readable record are subtracted from the log end.
    watched.addCommit(commit, { id, logEnd: last.logEnd - offsetsPassed(commit, next), nowMs: this.nowMs })
    if (commit.share !== undefined) commit.share.logEnd = last.logEnd
    if (next < last.logEnd && log.history.needsTimestamp(next, 2 * this.intervalMs)) this.readTimestamp(log, next)
  }

  /** Reads the timestamp of a record, if this broker has it. */
  private readTimestamp({ topicId, partition, history }: WatchedLog, offset: number): void {
    const replica = this.parts.replicas.local(topicId, partition)
    if (replica === null || offset >= replica.machine.highWatermark || offset < replica.logStart) return
    const found = (atMs: number): void => {
      if (atMs >= 0) history.addTimestamp(offset, atMs)
    }
    if (offset < replica.log.logStart) replica.estimateTimestamp(offset, found)
    else this.times.want({ replica, offset, maxBytes: 1, arrived: (slice) => found(timeWithin(slice, offset)) })
  }

  private finish(): void {
    for (const [groupId, { survey }] of this.groups) if (survey !== this.surveys) this.groups.delete(groupId)
    this.logs.keepOnly(this.surveys)
    this.surveyedMs = this.nowMs
    this.start()
  }

  private watched(groupId: string): WatchedGroup {
    let watched = this.groups.get(groupId)
    if (watched === undefined) {
      watched = new WatchedGroup(this.nowMs, this.surveys)
      this.groups.set(groupId, watched)
    }
    return watched
  }
}
