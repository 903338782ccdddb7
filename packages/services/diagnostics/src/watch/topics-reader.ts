import { toTopicPartition, partitionChunks } from './partition-chunks.ts'
import { queryBroker, PeriodicTask, type RefreshContext } from './refresh-context.ts'
import { readSettings, readSizes } from './topic-details.ts'
import { TopicTracker } from './topic-tracker.ts'

const MINUTE_MS = 60_000
/** The number of partitions per chunk, small enough to process in a few milliseconds. */
const PARTITIONS = 500

/** Reads and tracks all topics. */
export class TopicsReader {
  trackers: ReadonlyMap<string, TopicTracker> = new Map()
  defaults: ReadonlyMap<string, string> = new Map()
  /** How many partitions did not get their end offset from a leader at the last refresh. */
  unconfirmed = 0
  private readonly starts = new PeriodicTask(MINUTE_MS)
  private readonly sizes = new PeriodicTask(MINUTE_MS)
  private readonly settings = new PeriodicTask(MINUTE_MS)

  /** Refreshes all topics, querying only the `running` brokers. */
  async refresh(context: RefreshContext, running: readonly number[]): Promise<void> {
    await this.readTopics(context)
    const { gaps, world } = context
    await this.starts.runIfDue(world, async () => {
      await gaps.capture('First offsets of partitions', () => this.readStarts(context))
    })
    this.unconfirmed =
      (await gaps.capture('Ends of partitions', () => this.readEnds(context))) ?? Number.POSITIVE_INFINITY
    await this.sizes.runIfDue(world, () => readSizes(context, this.trackers, running))
    await this.settings.runIfDue(world, async () => {
      const defaults = await gaps.capture('Settings of topics', () => readSettings(context, this.trackers))
      this.defaults = defaults ?? this.defaults
    })
  }

  markDue(): void {
    for (const periodicTask of [this.starts, this.sizes, this.settings]) periodicTask.markDue()
  }

  /** Reads the metadata of all topics. Rejects if the cluster does not respond. */
  private async readTopics({ admin, limits, slices }: RefreshContext): Promise<void> {
    const found = new Map<string, TopicTracker>()
    for await (const page of admin.topicPages(limits)) {
      for (const topic of page) {
        const known = this.trackers.get(topic.name)
        const isSame = known !== undefined && known.metadata.topicId === topic.topicId
        const tracker = isSame ? known : new TopicTracker(topic)
        tracker.metadata = topic
        found.set(topic.name, tracker)
        if (!isSame) this.markDue()
      }
      await slices.yieldNow()
    }
    this.trackers = found
  }

  /** Resolves with the number of partitions whose end is unknown. */
  private async readEnds(context: RefreshContext): Promise<number> {
    const ends = await this.offsetsAt(context, 'latest')
    let unknown = 0
    for (const [tracker, offsets] of ends) {
      tracker.recordEnds(offsets, context.world.wallMs())
      unknown += offsets.filter((offset) => offset === null).length
      await context.slices.maybeYield()
    }
    return unknown
  }

  private async readStarts(context: RefreshContext): Promise<void> {
    for (const [tracker, offsets] of await this.offsetsAt(context, 'earliest')) {
      for (const [partition, offset] of offsets.entries()) tracker.starts[partition] = offset
      await context.slices.maybeYield()
    }
  }

  /** Looks up offsets one leader at a time, so that an unresponsive leader affects only its own partitions. */
  private async offsetsAt(
    context: RefreshContext,
    offsetSpec: 'earliest' | 'latest',
  ): Promise<ReadonlyMap<TopicTracker, readonly (number | null)[]>> {
    const { admin, limits, slices } = context
    const found = new Map<TopicTracker, (number | null)[]>()
    const leaders = new Set<number>()
    for (const tracker of this.trackers.values()) {
      found.set(
        tracker,
        tracker.metadata.partitions.map(() => null),
      )
      for (const { leader } of tracker.metadata.partitions) if (leader >= 0) leaders.add(leader)
      await slices.maybeYield()
    }
    for (const id of leaders)
      await queryBroker(context, { id, what: 'Offsets in the partitions' }, async () => {
        for (const chunk of partitionChunks(this.trackers.values(), PARTITIONS, ({ leader }) => leader === id)) {
          const offsets = await admin.partitionOffsets(chunk.map(toTopicPartition), offsetSpec, limits)
          for (const [at, { tracker, partition }] of chunk.entries()) {
            const ofTopic = found.get(tracker)
            if (ofTopic !== undefined) ofTopic[partition] = offsets[at] ?? null
          }
          await slices.yieldNow()
        }
      })
    return found
  }
}
