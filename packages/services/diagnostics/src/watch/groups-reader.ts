import type { GroupListing, TopicPartition } from '@millrace/client'
import { findFirstRecords } from './first-records.ts'
import { type GroupOffset, GroupTrack } from './group-track.ts'
import type { Mark } from './offset-trail.ts'
import { chunksOf, Chore, partly, type Reading, sentence } from './reading.ts'
import type { TopicTrack } from './topic-track.ts'
import type { NodeEndpoints } from './traffic-reader.ts'

const MINUTE_MS = 60_000
/** A chunk of this size is processed in a few milliseconds. */
const GROUPS = 50
/** Where the brokers' time index is asked for the ages of records that are older than the watch. */
const AGES_MS = [10_080, 4_320, 1_440, 720, 360, 180, 60, 20, 5, 1].map((minutes) => minutes * MINUTE_MS)
const MAX_AGES = 1_000

/** The group types whose members this client can describe. The type is empty if the broker does not report it. */
const DESCRIBED: ReadonlySet<string> = new Set(['', 'classic', 'consumer', 'share'])

type Topics = ReadonlyMap<string, TopicTrack>

/** Keeps what is known of all groups. */
export class GroupsReader {
  tracks: ReadonlyMap<string, GroupTrack> = new Map()
  private readonly rosters = new Chore(MINUTE_MS)
  private readonly nodes: NodeEndpoints | null
  /** Shrinks after a failure, because searches in remote storage may not all fit into the timeout of one call. */
  private maxAges = MAX_AGES

  constructor(nodes: NodeEndpoints | null) {
    this.nodes = nodes
  }

  async refresh(reading: Reading, topics: Topics): Promise<void> {
    const listed = await reading.gaps.around('Groups', () => reading.admin.groups.list(reading.limits))
    if (listed === null) return
    this.learn(listed)
    await this.rosters.ifDue(reading.world, async () => {
      await reading.gaps.around('Members of groups', () => this.readRosters(reading))
    })
    await reading.gaps.around('Offsets of groups', () => this.readOffsets(reading, topics))
  }

  private learn(listed: readonly GroupListing[]): void {
    const found = new Map<string, GroupTrack>()
    for (const listing of listed) {
      const before = this.tracks.get(listing.groupId)
      // A deleted group's name can be reused for a group of the other kind.
      const known = before?.isShare === (listing.type === 'share') ? before : undefined
      const track = known ?? new GroupTrack(listing)
      // Members have come or gone.
      if (known === undefined || known.listing.state !== listing.state) this.rosters.soon()
      track.listing = listing
      found.set(listing.groupId, track)
    }
    this.tracks = found
  }

  private async readRosters({ admin, gaps, limits, slices, world }: Reading): Promise<void> {
    let refusal: string | null = null
    const described = [...this.tracks.values()].filter(({ listing }) => DESCRIBED.has(listing.type))
    for (const chunk of chunksOf(described, GROUPS)) {
      const ids = chunk.map(({ listing }) => listing.groupId)
      const found = await partly(admin.groups.describe(ids, limits), (error) => (refusal ??= sentence(error.message)))
      for (const [at, track] of chunk.entries()) {
        const group = found[at] ?? null
        if (group !== null)
          track.rosterAt({ members: group.members.length, coordinator: group.coordinator.id }, world.wallMs())
      }
      await slices.rest()
    }
    gaps.set('Members of some groups', refusal)
    const others = this.tracks.size - described.length
    const why = 'They are streams groups, whose members this client cannot describe.'
    gaps.set('Members of streams groups', others === 0 ? null : why)
  }

  private async readOffsets(reading: Reading, topics: Topics): Promise<void> {
    const { admin, gaps, limits, slices, world } = reading
    let refusal: string | null = null
    const tracks = [...this.tracks.values()]
    const byKind = Map.groupBy(tracks, ({ isShare }) => isShare)
    for (const chunk of [...byKind.values()].flatMap((ofKind) => [...chunksOf(ofKind, GROUPS)])) {
      const ids = chunk.map(({ listing }) => listing.groupId)
      const groups = chunk[0]?.isShare === true ? admin.shareGroups : admin.groups
      const found = await partly<readonly GroupOffset[]>(
        groups.offsetsOfAll(ids, limits),
        (error) => (refusal ??= sentence(error.message)),
      )
      await slices.rest()
      for (const [at, track] of chunk.entries()) {
        track.offsetsAt(found[at] ?? null, topics, world.wallMs())
        await slices.pause()
      }
    }
    gaps.set('Offsets of some groups', refusal)
    await gaps.around('First unread records of groups', () => findFirstRecords(reading, tracks, this.nodes))
    const hasFailed = (await gaps.around('Ages of old records', () => this.readAges(reading, topics))) === null
    this.maxAges = Math.min(MAX_AGES, Math.ceil(this.maxAges * (hasFailed ? 0.25 : 1.5)))
    for (const track of tracks) {
      track.ageAt(topics, world.wallMs())
      await slices.pause()
    }
  }

  /** Offset trails start with this watch. For older lag, the brokers' time index gives the end offsets at some earlier times. */
  private async readAges(reading: Reading, topics: Topics): Promise<void> {
    const { slices, world } = reading
    const asked = new Map<string, TopicPartition & { readonly marks: Mark[] }>()
    for (const track of this.tracks.values()) {
      for (const { topic, partition, offset } of track.waiting) {
        const trail = topics.get(topic)?.trail(partition)
        if (trail?.covers(offset) === false && !trail.hasOlder && asked.size < this.maxAges)
          asked.set(`${topic}/${partition}`, { topic, partition, marks: [] })
      }
      await slices.pause()
    }
    let partitions = [...asked.values()]
    for (const age of AGES_MS) {
      if (partitions.length === 0) return
      const timeMs = world.wallMs() - age
      const offsets = await endsAt(reading, partitions, timeMs)
      // One without a leader is asked again at the next refresh.
      partitions = partitions.filter((one, at) => {
        const offset = offsets[at] ?? null
        if (offset !== null) one.marks.push({ timeMs, offset })
        return offset !== null
      })
      await slices.rest()
    }
    for (const { topic, partition, marks } of partitions) topics.get(topic)?.trail(partition).addOlder(marks)
  }
}

/** The end offsets at a given time; null without a leader. */
async function endsAt(
  { admin, limits }: Reading,
  partitions: readonly TopicPartition[],
  timestamp: number,
): Promise<readonly (number | null)[]> {
  const places = partitions.map(({ topic, partition }) => ({ topic, partition }))
  const found = await admin.partitionOffsets(places, { timestamp }, limits)
  if (!found.includes(null)) return found
  // Null means no record since then, or no leader. It is trusted only if it is returned both before and after a leader has responded.
  const ends = await admin.partitionOffsets(places, 'latest', limits)
  const again = await admin.partitionOffsets(places, { timestamp }, limits)
  return found.map((offset, at) => offset ?? again[at] ?? ends[at] ?? null)
}
