import { ErrorCode, restoreCount, withoutRestoreGaps } from '@millrace/base'
import { partitionIdKey } from '@millrace/metadata'
import type { SharePartitionKey, ShareStates } from '../share/types.ts'
import { leaderBounds, type LogBounds } from './log-bounds.ts'
import { queryLeader, type OffsetStreamsDeps, type PartitionId } from './offset-streams.ts'
import { summarize, type Summary } from './share-summaries.ts'
import type { ShareOffset, ShareOffsets } from './types.ts'

export interface ShareOffsetsDeps extends OffsetStreamsDeps {
  readonly config: { readonly nodeId: number }
  readonly shareStates: Pick<ShareStates, 'summary'>
}

const UNKNOWN = { startOffset: -1, leaderEpoch: -1, lag: -1 }

/** Asks the share coordinators for the start offsets, and then the partition leaders for the ends of the logs. */
export class CurrentShareOffsets implements ShareOffsets {
  private readonly deps: ShareOffsetsDeps

  constructor(deps: ShareOffsetsDeps) {
    this.deps = deps
  }

  describe(keys: readonly SharePartitionKey[], done: (offsets: readonly ShareOffset[]) => void): void {
    summarize(this.deps.shareStates, { keys }, (summaries) =>
      this.queryLeaders(keys, (bounds) =>
        done(
          keys.map((key, at) => {
            const offset = toShareOffset(summaries[at] as Summary | ErrorCode, bounds.get(partitionIdKey(key)))
            const topic = this.deps.membership.image.topics.get(key.topicId)
            return { ...offset, lag: withoutRestoreGaps(offset.lag, restoreCount(topic)) }
          }),
        ),
      ),
    )
  }

  /**
   * Always queries the leaders, even if this broker is a follower. A follower's high watermark may be behind the
   * group's progress.
   */
  private queryLeaders(ids: readonly PartitionId[], done: (bounds: ReadonlyMap<string, LogBounds>) => void): void {
    const { membership, slots, config } = this.deps
    const bounds = new Map<string, LogBounds>()
    const found = (id: PartitionId, known: LogBounds | null): void =>
      void (known && bounds.set(partitionIdKey(id), known))
    const byLeader = Map.groupBy(
      new Map(ids.map((id) => [partitionIdKey(id), id])).values(),
      ({ topicId, partition }) => membership.image.topics.get(topicId)?.partitions[partition]?.leader ?? -1,
    )
    for (const id of byLeader.get(config.nodeId) ?? []) found(id, leaderBounds(slots.local(id.topicId, id.partition)))
    const remote = [...byLeader].filter(([leader]) => leader !== -1 && leader !== config.nodeId)
    let open = remote.length
    if (open === 0) return done(bounds)
    const responded = (): void => (--open === 0 ? done(bounds) : undefined)
    for (const [leader, led] of remote) {
      const requested = led.map(({ topicId, partition }) => ({ topicId, partition, offsets: [] }))
      queryLeader(this.deps, leader, requested, { found, done: responded })
    }
  }
}

function toShareOffset(summary: Summary | ErrorCode, bounds: LogBounds | undefined): ShareOffset {
  if (summary === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) return { error: ErrorCode.NONE, ...UNKNOWN }
  if (typeof summary === 'number') return { error: ErrorCode.COORDINATOR_NOT_AVAILABLE, ...UNKNOWN }
  const { startOffset, deliveryCompleteCount, leaderEpoch } = summary
  if (startOffset < 0 || bounds === undefined) return { error: ErrorCode.NONE, startOffset, leaderEpoch, lag: -1 }
  // Exclude deleted records from the lag. While a share group has no members, its start offset can fall below the log
  // start.
  const lag = Math.max(0, bounds.highWatermark - Math.max(startOffset + deliveryCompleteCount, bounds.logStart))
  return { error: ErrorCode.NONE, startOffset, leaderEpoch, lag }
}
