import { toChunks } from '@millrace/base'
import { type GroupListing, retryTopic, type TopicPartition } from '@millrace/client'
import type { MissingUse } from '../judge/missing-topics.ts'
import { diagnoseStop, hasFinished } from '../judge/stopped-groups.ts'
import { groupPath, type GroupRebalances, type NodeGroups } from '../node-groups.ts'
import { findFirstRecords } from './first-records.ts'
import { type GroupOffset, GroupTracker } from './group-tracker.ts'
import { findWaitingGroups, neededTopics } from './missing-uses.ts'
import type { OffsetSample } from './offset-history.ts'
import { PeriodicTask, partialResults, type RefreshContext, sentence } from './refresh-context.ts'
import { readRetries } from './retries-reader.ts'
import { subscriptionOf } from './subscriptions.ts'
import type { TopicTracker } from './topic-tracker.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

const MINUTE_MS = 60_000
/** The number of groups per chunk, small enough to process in a few milliseconds. */
const GROUPS = 50
/**
 * How far back each timestamp lookup goes, from a week to a minute. The offsets found are used to estimate the age of
 * records that were written before monitoring began.
 */
const AGES_MS = [10_080, 4_320, 1_440, 720, 360, 180, 60, 20, 5, 1].map((minutes) => minutes * MINUTE_MS)
const MAX_AGES = 1_000
const MAX_ASKED_GROUPS = 20

/** The group types whose members this client can describe. The type is empty if the broker does not report it. */
const DESCRIBED: ReadonlySet<string> = new Set(['', 'classic', 'consumer', 'share'])

type Topics = ReadonlyMap<string, TopicTracker>

/** Reads and tracks all groups. */
export class GroupsReader {
  trackers: ReadonlyMap<string, GroupTracker> = new Map()
  /** The subscriptions to topics that do not exist. */
  waiting: readonly MissingUse[] = []
  private readonly memberships = new PeriodicTask(MINUTE_MS)
  private coordinators: ReadonlySet<number> = new Set()
  private readonly stops = new PeriodicTask(0)
  private readonly nodes: NodeEndpoints | null
  /**
   * The maximum number of partitions per refresh whose offsets are looked up by timestamp. The limit shrinks after a
   * failure, because many lookups in remote storage can make the request time out.
   */
  private maxAges = MAX_AGES

  constructor(nodes: NodeEndpoints | null) {
    this.nodes = nodes
  }

  async refresh(context: RefreshContext, topics: Topics): Promise<void> {
    const listed = await context.gaps.capture('Groups', () => context.admin.groups.list(context.limits))
    if (listed === null) return this.forgetOffsets(context, topics)
    this.updateGroups(listed)
    await this.memberships.runIfDue(context.world, async () => {
      await context.gaps.capture('Members of groups', () => this.readMemberships(context))
    })
    const read = await context.gaps.capture('Offsets of groups', () => this.readOffsets(context, topics))
    if (read === null) this.forgetOffsets(context, topics)
    await this.stops.runIfDue(context.world, () => this.readStops(context))
    this.waiting = (await context.gaps.capture('Missing topics', () => this.readWaiting(context, topics))) ?? []
    const retries = await readRetries(
      context,
      Array.from(topics.values(), ({ metadata }) => metadata),
      this.nodes,
    )
    for (const [group, tracker] of this.trackers) {
      const own = retries.get(retryTopic(group))
      tracker.retries = own && { ...own, group }
    }
  }

  markDue(): void {
    this.memberships.markDue()
    this.stops.markDue()
  }

  /** Asks the coordinators which member timed out last, in the groups whose members have timed out. */
  async readLostMembers({ gaps }: RefreshContext): Promise<void> {
    const hasTimeouts = ({ timeouts }: GroupTracker): boolean =>
      timeouts !== null && timeouts.session + timeouts.rebalance > 0
    for (const tracker of this.trackers.values()) if (!hasTimeouts(tracker)) tracker.lostMember = null
    const read = async (tracker: GroupTracker): Promise<void> => {
      const path = `${groupPath(tracker.listing.groupId)}/rebalances`
      const body = await this.nodes?.get(tracker.membership?.coordinator ?? -1, path)
      const lost = (JSON.parse(body ?? '') as GroupRebalances).rebalances.flatMap(({ causes, startedAt }) =>
        causes
          .filter(({ reason }) => reason.endsWith('-timeout'))
          .map(({ memberId, clientId }) => ({ memberId, clientId, atMs: Date.parse(startedAt) })),
      )
      tracker.lostMember = lost.at(-1) ?? tracker.lostMember
    }
    const asked = [...this.trackers.values().filter(hasTimeouts).take(MAX_ASKED_GROUPS)]
    await gaps.capture('Members that timed out', () => Promise.all(asked.map(read)))
  }

  /**
   * Finds groups that subscribe to missing topics. The cached subscriptions can be a minute old, so each suspected
   * group is described again to confirm.
   */
  private readWaiting({ admin, limits }: RefreshContext, listed: Topics): Promise<readonly MissingUse[]> {
    const suspects = [...this.trackers].filter(([, { membership }]) =>
      membership?.topics?.some((topic) => !listed.has(topic)),
    )
    return findWaitingGroups(
      admin,
      suspects.map(([name]) => name),
      { listed, limits },
    )
  }

  /** Makes the lag of all groups unknown, so that no page shows an earlier one as current. */
  private forgetOffsets({ world }: RefreshContext, topics: Topics): void {
    for (const tracker of this.trackers.values()) {
      tracker.recordOffsets(null, topics, world.wallMs())
      tracker.updateTimeLag(topics, world.wallMs())
    }
  }

  private updateGroups(listed: readonly GroupListing[]): void {
    const found = new Map<string, GroupTracker>()
    for (const listing of listed) {
      const before = this.trackers.get(listing.groupId)
      // Use a new tracker if a deleted consumer group's name now belongs to a share group, or vice versa.
      const known = before?.isShare === (listing.type === 'share') ? before : undefined
      const tracker = known ?? new GroupTracker(listing)
      // A new group or a state change means that members have joined or left.
      if (known === undefined || known.listing.state !== listing.state) this.markDue()
      tracker.listing = listing
      found.set(listing.groupId, tracker)
    }
    this.trackers = found
  }

  private async readMemberships(context: RefreshContext): Promise<void> {
    const { gaps, slices } = context
    let refusal: string | null = null
    const described = [...this.trackers.values()].filter(({ listing }) => DESCRIBED.has(listing.type))
    for (const chunk of toChunks(described, GROUPS)) {
      await describeMembers(context, chunk, (error) => (refusal ??= sentence(error.message)))
      await slices.yieldNow()
    }
    gaps.set('Members of some groups', refusal)
    const others = this.trackers.size - described.length
    const why = 'They are streams groups, whose members this client cannot describe.'
    gaps.set('Members of streams groups', others === 0 ? null : why)
  }

  /** Asks the coordinators why groups have stopped. A group whose failed members are restarted still has members. */
  private async readStops({ gaps, silent, slices, world }: RefreshContext): Promise<void> {
    const { nodes } = this
    if (nodes === null || (await nodes.haveAny?.().catch(() => false)) === false) return
    const coordinators = new Set(
      this.trackers.values().flatMap(({ membership }) => (membership ? [membership.coordinator] : [])),
    )
    // A broker that no longer coordinates a group is not asked again, so its gap would stay.
    for (const id of this.coordinators.difference(coordinators)) gaps.set(`Stopped groups of broker ${id}`, null)
    this.coordinators = coordinators
    for (const id of coordinators.difference(silent)) {
      const read = async (): Promise<NodeGroups> => JSON.parse(await nodes.get(id, '/groups')) as NodeGroups
      for (const summary of (await gaps.captureForBroker(id, 'Stopped groups', read))?.groups ?? []) {
        const tracker = this.trackers.get(summary.group)
        // A new coordinator finds the group without members, but does not know why they have left.
        if (tracker === undefined || summary.stop?.cause === null) continue
        tracker.failure = summary.stop?.failure ? diagnoseStop(summary, world.wallMs()) : null
        tracker.hasFinished = hasFinished(summary)
      }
      await slices.yieldNow()
    }
  }

  private async readOffsets(context: RefreshContext, topics: Topics): Promise<void> {
    const { admin, gaps, limits, slices, world } = context
    let refusal: string | null = null
    const trackers = [...this.trackers.values()]
    const byKind = Map.groupBy(trackers, ({ isShare }) => isShare)
    for (const chunk of [...byKind.values()].flatMap((ofKind) => [...toChunks(ofKind, GROUPS)])) {
      const ids = chunk.map(({ listing }) => listing.groupId)
      const groups = chunk[0]?.isShare === true ? admin.shareGroups : admin.groups
      const found = await partialResults<readonly GroupOffset[]>(
        groups.offsetsOfAll(ids, limits),
        (error) => (refusal ??= sentence(error.message)),
      )
      // A subscription can be a minute old, which is too old to say that nobody reads a topic.
      const doubtful = chunk.filter((tracker, at) => tracker.hasUnsubscribed(found[at] ?? []))
      if (doubtful.length > 0) await describeMembers(context, doubtful, () => undefined)
      await slices.yieldNow()
      for (const [at, tracker] of chunk.entries()) {
        tracker.recordOffsets(found[at] ?? null, topics, world.wallMs())
        await slices.maybeYield()
      }
    }
    gaps.set('Offsets of some groups', refusal)
    await gaps.capture('First unread records of groups', () => findFirstRecords(context, trackers, this.nodes))
    const hasFailed = (await gaps.capture('Ages of old records', () => this.readAges(context, topics))) === null
    this.maxAges = Math.min(MAX_AGES, Math.ceil(this.maxAges * (hasFailed ? 0.25 : 1.5)))
    for (const tracker of trackers) {
      tracker.updateTimeLag(topics, world.wallMs())
      await slices.maybeYield()
    }
  }

  /**
   * Extends the offset histories back to before monitoring began, by looking up offsets by timestamp. This gives the
   * time lag of groups whose first unread record is older than the first sample.
   */
  private async readAges(context: RefreshContext, topics: Topics): Promise<void> {
    const { slices, world } = context
    const asked = new Map<string, TopicPartition & { readonly marks: OffsetSample[] }>()
    for (const tracker of this.trackers.values()) {
      for (const { topic, partition, offset, timestamp } of tracker.lagging) {
        const trail = topics.get(topic)?.offsetHistory(partition)
        if (timestamp === null && trail?.covers(offset) === false && !trail.hasOlder && asked.size < this.maxAges)
          asked.set(`${topic}/${partition}`, { topic, partition, marks: [] })
      }
      await slices.maybeYield()
    }
    let partitions = [...asked.values()]
    for (const age of AGES_MS) {
      if (partitions.length === 0) return
      const timeMs = world.wallMs() - age
      const offsets = await endsAt(context, partitions, timeMs)
      // A partition without a leader is dropped here, and retried at the next refresh.
      partitions = partitions.filter((entry, at) => {
        const offset = offsets[at] ?? null
        if (offset !== null) entry.marks.push({ timeMs, offset })
        return offset !== null
      })
      await slices.yieldNow()
    }
    for (const { topic, partition, marks } of partitions) topics.get(topic)?.offsetHistory(partition).addOlder(marks)
  }
}

async function describeMembers(
  { admin, limits, world }: RefreshContext,
  trackers: readonly GroupTracker[],
  refused: (error: Error) => void,
): Promise<void> {
  const ids = trackers.map(({ listing }) => listing.groupId)
  const found = await partialResults(admin.groups.describe(ids, { ...limits, subscriptions: true }), refused)
  for (const [at, group] of found.entries()) {
    if (group === null) continue
    const { members, coordinator } = group
    const topics = { topics: neededTopics(group), subscription: subscriptionOf(group) }
    trackers[at]?.recordMembership({ members: members.length, coordinator: coordinator.id, ...topics }, world.wallMs())
  }
}

/** Returns each partition's end offset as of the given time, or null if it has no leader. */
async function endsAt(
  { admin, limits }: RefreshContext,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<readonly (number | null)[]> {
  const topicPartitions = partitions.map(({ topic, partition }) => ({ topic, partition }))
  const found = await admin.partitionOffsets(topicPartitions, { timestamp }, limits)
  if (!found.includes(null)) return found
  // A null result means either that there is no later record or that the partition has no leader. Fetching the end
  // offset tells these cases apart, because it requires a leader. A leader or a record may have appeared in the
  // meantime, so repeat the lookup, and use the end offset only if the result is still null.
  const ends = await admin.partitionOffsets(topicPartitions, 'latest', limits)
  const again = await admin.partitionOffsets(topicPartitions, { timestamp }, limits)
  return found.map((offset, at) => offset ?? again[at] ?? ends[at] ?? null)
}
