import { named, partitionChunks } from './partition-chunks.ts'
import { askBroker, Chore, type Reading } from './reading.ts'
import { readSettings, readSizes } from './topic-details.ts'
import { TopicTrack } from './topic-track.ts'

const MINUTE_MS = 60_000
/** A chunk of this size is processed in a few milliseconds. */
const PARTITIONS = 500

/** Keeps what is known of all topics. */
export class TopicsReader {
  tracks: ReadonlyMap<string, TopicTrack> = new Map()
  defaults: ReadonlyMap<string, string> = new Map()
  private readonly starts = new Chore(MINUTE_MS)
  private readonly sizes = new Chore(MINUTE_MS)
  private readonly settings = new Chore(MINUTE_MS)

  /** `running`: the brokers that can be asked. */
  async refresh(reading: Reading, running: readonly number[]): Promise<void> {
    await this.readTopics(reading)
    const { gaps, world } = reading
    await this.starts.ifDue(world, async () => {
      await gaps.around('First offsets of partitions', () => this.readStarts(reading))
    })
    await gaps.around('Ends of partitions', () => this.readEnds(reading))
    await this.sizes.ifDue(world, () => readSizes(reading, this.tracks, running))
    await this.settings.ifDue(world, async () => {
      const defaults = await gaps.around('Settings of topics', () => readSettings(reading, this.tracks))
      this.defaults = defaults ?? this.defaults
    })
  }

  /** Rejects if the cluster does not respond. */
  private async readTopics({ admin, limits, slices }: Reading): Promise<void> {
    const found = new Map<string, TopicTrack>()
    for await (const page of admin.topicPages(limits)) {
      for (const topic of page) {
        const known = this.tracks.get(topic.name)
        const isSame = known !== undefined && known.metadata.topicId === topic.topicId
        const track = isSame ? known : new TopicTrack(topic)
        track.metadata = topic
        found.set(topic.name, track)
        if (!isSame) for (const chore of [this.starts, this.sizes, this.settings]) chore.soon()
      }
      await slices.rest()
    }
    this.tracks = found
  }

  private async readEnds(reading: Reading): Promise<void> {
    const ends = await this.offsetsAt(reading, 'latest')
    for (const [track, offsets] of ends) {
      track.endsAt(offsets, reading.world.wallMs())
      await reading.slices.pause()
    }
  }

  private async readStarts(reading: Reading): Promise<void> {
    for (const [track, offsets] of await this.offsetsAt(reading, 'earliest')) {
      for (const [partition, offset] of offsets.entries()) track.starts[partition] = offset
      await reading.slices.pause()
    }
  }

  /** Leaders are queried one at a time, so that an unresponsive one delays and hides only its own partitions. */
  private async offsetsAt(
    reading: Reading,
    place: 'earliest' | 'latest',
  ): Promise<ReadonlyMap<TopicTrack, readonly (number | null)[]>> {
    const { admin, limits, slices } = reading
    const found = new Map<TopicTrack, (number | null)[]>()
    const leaders = new Set<number>()
    for (const track of this.tracks.values()) {
      found.set(
        track,
        track.metadata.partitions.map(() => null),
      )
      for (const { leader } of track.metadata.partitions) if (leader >= 0) leaders.add(leader)
      await slices.pause()
    }
    for (const id of leaders)
      await askBroker(reading, { id, what: 'Offsets in the partitions' }, async () => {
        for (const chunk of partitionChunks(this.tracks.values(), PARTITIONS, ({ leader }) => leader === id)) {
          const offsets = await admin.partitionOffsets(chunk.map(named), place, limits)
          for (const [at, { track, partition }] of chunk.entries()) {
            const ofTopic = found.get(track)
            if (ofTopic !== undefined) ofTopic[partition] = offsets[at] ?? null
          }
          await slices.rest()
        }
      })
    return found
  }
}
