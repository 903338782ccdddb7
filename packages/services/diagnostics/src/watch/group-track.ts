import type { CommittedOffset, FirstRecord, GroupListing, ShareOffset } from '@millrace/client'
import type { JudgedGroup, Position, Timeouts } from '../judge/groups.ts'
import type { GroupState } from '../snapshot.ts'
import { Samples } from './samples.ts'
import type { TopicTrack } from './topic-track.ts'

const MINUTE_MS = 60_000
const TREND_MS = 5 * MINUTE_MS
/** The max number of markers expected at the end of a partition. */
const MAX_MARKERS = 5
/** Compaction may remove a record that was found. */
const LOOK_AGAIN_MS = { open: 0, denied: MINUTE_MS, found: 10 * MINUTE_MS }
/** A tiered topic is not compacted, and each fetch may make the broker download megabytes. */
const TIERED_LOOK_AGAIN_MS = { ...LOOK_AGAIN_MS, found: 24 * 60 * MINUTE_MS }

export type GroupOffset = CommittedOffset | ShareOffset

export interface Place extends Position {
  /** The topic can be recreated under the same name. */
  readonly topicId: string
  readonly isTiered: boolean
  readonly end: number
  /** `offset` is past it if transaction markers or aborted records follow, which consumers skip. */
  readonly committed: number
  /** Whether the group had committed the same at the refresh before. */
  readonly hasStayed: boolean
  /** When to check next whether there is a record at `offset`; 0 if it was never checked. */
  readonly lookAtMs: number
}

/** What the coordinator reports about a group besides its offsets. */
export interface GroupRoster {
  readonly members: number
  readonly coordinator: number
}

/** What is known of a group. */
export class GroupTrack {
  listing: GroupListing
  roster: GroupRoster | null = null
  timeouts: Timeouts | null = null
  readonly unreadSamples = new Samples(MINUTE_MS)
  readonly behindSamples = new Samples(MINUTE_MS)
  private places: Map<string, Place> | null = null
  /** The last known positions. One failed offset fetch must not reset the time since which a group is stuck. */
  private lastPlaces: ReadonlyMap<string, Place> = new Map()
  /** Topics with a partition whose end is unknown. `unread` and `behindMs` are those of the other partitions. */
  private withoutEnd = new Set<string>()
  private unread: number | null = null
  private behindMs: number | null = null
  private emptySinceMs: number | null = null
  private hadMembers = false
  /** The unread records at the beginning of the last minutes. */
  private before: { readonly atMs: number; readonly unread: number } | null = null
  private growth: number | null = null

  constructor(listing: GroupListing) {
    this.listing = listing
  }

  get isShare(): boolean {
    return this.listing.type === 'share'
  }

  /** Null for a group whose members the client cannot describe, unless its state is Empty. */
  get members(): number | null {
    return this.roster?.members ?? (this.listing.state === 'Empty' ? 0 : null)
  }

  /** The partitions with lag. */
  get waiting(): readonly Position[] {
    return [...(this.places?.values() ?? [])].filter(({ unread }) => unread > 0)
  }

  /** The partitions in which the group may have read everything, although its offset is not the end. */
  doubtful(atMs: number): readonly Place[] {
    return [...(this.places?.values() ?? [])].filter(
      ({ unread, hasStayed, lookAtMs }) => unread > 0 && (unread <= MAX_MARKERS || hasStayed) && lookAtMs <= atMs,
    )
  }

  /** Records the offset of the first unread record in such a partition. */
  foundAt(place: Place, { offset, state }: FirstRecord, atMs: number): void {
    const unread = Math.max(0, Math.min(place.unread, place.end - offset))
    const stillSinceMs = unread === 0 ? null : place.stillSinceMs
    const lookAtMs = atMs + (place.isTiered ? TIERED_LOOK_AGAIN_MS : LOOK_AGAIN_MS)[state]
    this.places?.set(keyOf(place), { ...place, offset, unread, stillSinceMs, lookAtMs })
    this.unread = (this.unread ?? 0) - place.unread + unread
    this.unreadSamples.add(atMs, this.ofAll(this.unread))
  }

  rosterAt(roster: GroupRoster, atMs: number): void {
    this.roster = roster
    this.hadMembers ||= roster.members > 0
    if (roster.members > 0) this.emptySinceMs = null
    else if (this.hadMembers) this.emptySinceMs = since(this.emptySinceMs, atMs)
  }

  /** Records the committed offsets; null if they cannot be read. */
  offsetsAt(offsets: readonly GroupOffset[] | null, topics: ReadonlyMap<string, TopicTrack>, atMs: number): void {
    const places = new Map<string, Place>()
    this.withoutEnd = new Set()
    for (const offset of offsets ?? []) {
      const track = topics.get(offset.topic)
      const place = track === undefined ? null : this.placeOf(offset, track, atMs)
      if (place !== null) places.set(keyOf(place), place)
      else if (track !== undefined && hasPartition(track, offset.partition)) this.withoutEnd.add(offset.topic)
    }
    this.places = offsets === null ? null : places
    this.lastPlaces = this.places ?? this.lastPlaces
    this.unread = offsets === null ? null : sum([...places.values()].map(({ unread }) => unread))
    this.trend(atMs)
    this.unreadSamples.add(atMs, this.ofAll(this.unread))
  }

  /** Computes the age of the first unread record. */
  ageAt(topics: ReadonlyMap<string, TopicTrack>, atMs: number): void {
    this.behindMs = this.places === null ? null : this.behindAt(topics, atMs)
    this.behindSamples.add(atMs, this.ofAll(this.behindMs))
  }

  state(because: string | null): Omit<GroupState, 'risk'> {
    const { groupId, protocolType, state, type } = this.listing
    return {
      name: groupId,
      type: TYPES.find((known) => known === type) ?? 'classic',
      protocolType,
      state,
      members: this.members,
      coordinator: this.roster?.coordinator ?? null,
      topics: this.topics(),
      unread: this.ofAll(this.unread),
      behindMs: this.ofAll(this.behindMs),
      because,
    }
  }

  /** Sorted. */
  topics(): readonly string[] {
    const known = Array.from(this.places?.values() ?? [], ({ topic }) => topic)
    return [...new Set([...known, ...this.withoutEnd])].toSorted()
  }

  judged(): JudgedGroup {
    return {
      name: this.listing.groupId,
      isShare: this.isShare,
      members: this.members,
      unread: this.unread,
      behindMs: this.behindMs,
      positions: this.waiting,
      unreadGrowth: this.growth,
      emptySinceMs: this.emptySinceMs,
      timeouts: this.timeouts,
    }
  }

  /** A value that is known for only some partitions is unknown for the group. */
  private ofAll(value: number | null): number | null {
    return this.withoutEnd.size === 0 ? value : null
  }

  private placeOf(committed: GroupOffset, track: TopicTrack, atMs: number): Place | null {
    const { topic, partition } = committed
    const end = track.ends[partition] ?? null
    if (end === null) return null
    const { topicId } = track.metadata
    const last = this.lastPlaces.get(keyOf(committed))
    // A truncated log may have different records now.
    const before = last?.topicId === topicId && last.committed === committed.offset && last.end <= end ? last : null
    const offset = before?.offset ?? committed.offset
    // The offsets were read after the ends, and records before the start were deleted.
    const left = Math.max(0, end - Math.max(offset, track.starts[partition] ?? 0))
    // A share group also finishes records beyond its start offset.
    const unread = 'lag' in committed ? Math.min(left, committed.lag ?? left) : left
    const stillSinceMs = unread === 0 ? null : since(before?.stillSinceMs ?? null, atMs)
    const search = { committed: committed.offset, hasStayed: before !== null, lookAtMs: before?.lookAtMs ?? 0 }
    return { topic, topicId, isTiered: track.isTiered, partition, offset, end, unread, stillSinceMs, ...search }
  }

  private behindAt(topics: ReadonlyMap<string, TopicTrack>, atMs: number): number {
    const ages = this.waiting.map(({ topic, partition, offset }) => {
      const writtenMs = topics.get(topic)?.trail(partition).writtenAt(offset) ?? atMs
      return Math.max(0, atMs - writtenMs)
    })
    return ages.reduce((oldest, age) => Math.max(oldest, age), 0)
  }

  private trend(atMs: number): void {
    const { before } = this
    const unread = this.ofAll(this.unread)
    if (unread === null) return
    // The trend also restarts after the clock was set back.
    if (before !== null && Math.abs(atMs - before.atMs) < TREND_MS) return
    this.growth = before === null ? null : unread - before.unread
    this.before = { atMs, unread }
  }
}

/** A start time is never in the future, even if the clock was set back. */
function since(knownMs: number | null, atMs: number): number {
  return Math.min(knownMs ?? atMs, atMs)
}

function hasPartition({ ends, metadata }: TopicTrack, partition: number): boolean {
  return partition < ends.length || partition < metadata.partitions.length
}

function keyOf({ topic, partition }: Pick<Position, 'topic' | 'partition'>): string {
  return `${topic}/${partition}`
}

const TYPES = ['classic', 'consumer', 'share', 'streams'] as const

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
