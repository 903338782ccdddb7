import { ErrorCode, estimateRecords, restoreCount, ZERO_UUID } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import { EARLIEST, LATEST, listOffsets, type OffsetOptions } from '../cluster/list-offsets.ts'
import type { FoundOffset, ReadingRange, StartPosition } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import { type Cursor, type OwnedPartition, UNKNOWN_OFFSET } from './cursor.ts'
import { type FetchSettings, forTopic } from './fetch-requests.ts'
import { findRanges } from './start-positions.ts'

type LookupOptions = OffsetOptions & Pick<FetchSettings, 'onOutOfRange'>

/** Finds a valid fetch position with ListOffsets, and gives the partition a new cursor there. */
export class OffsetFetcher {
  private readonly cluster: Cluster
  private readonly options: LookupOptions
  private readonly onRecreated: (owner: OwnedPartition) => void

  constructor(cluster: Cluster, options: LookupOptions, onRecreated: OffsetFetcher['onRecreated']) {
    this.cluster = cluster
    this.options = options
    this.onRecreated = onRecreated
  }

  /** Resolves a start such as `earliest` or a timestamp. */
  async resolveStart(cursor: Cursor): Promise<void> {
    const { topic, partition, owner, range } = cursor
    const starts = [{ topic, partition, from: range.unresolvedStart as StartPosition, to: range.end }]
    const ranges = await findRanges(this.cluster, starts, { ...this.options, untilEnd: range.untilEnd })
    const { start: offset, end } = ranges[0] as ReadingRange
    if (!cursor.isLive) return
    owner.replaceCursor({ start: { offset, epoch: -1 }, unresolvedStart: null, end: Math.min(range.end, end) })
    owner.cursor.startsAtEarliest = range.unresolvedStart === 'earliest'
  }

  /**
   * Moves a cursor whose position is not in the log. After a log truncation, the cursor continues at the truncation
   * point. In all other cases, `onOutOfRange` decides (Kafka's `auto.offset.reset`).
   */
  async resetPosition(cursor: Cursor, truncatedTo: number | null): Promise<void> {
    const { cluster, options } = this
    const { topic, partition, owner, range } = cursor
    const { lastLeader } = cursor
    if (truncatedTo === null && !cluster.isRecreated(cursor)) await cluster.update([topic])
    const isRecreated = cluster.isRecreated(cursor)
    const topicId = cluster.cachedTopic(topic)?.topicId ?? cursor.topicId
    const policy = forTopic(options.onOutOfRange ?? 'earliest', topic)
    const timestamps = [policy === 'latest' ? LATEST : EARLIEST, LATEST]
    const queries = timestamps.map((timestamp) => ({ topic, partition, timestamp }))
    const [byPolicy, logEnd] = (await listOffsets(cluster, queries, options)) as [FoundOffset, FoundOffset]
    // ListOffsets requests carry only names: the response may already be for a recreated topic.
    if (cluster.isRecreated({ topic, topicId })) throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic}`)
    if (!cursor.isLive || owner.state !== 'reading') return
    // If the leader has changed, try the new leader before resetting. In Apache Kafka, a deposed leader reports a valid
    // offset as out of range if only its successor has that offset.
    if (!isRecreated && truncatedTo === null && cluster.leader(topic, partition) !== lastLeader) return
    if (options.onOutOfRange === null && !isRecreated) checkNothingMissed(cluster, cursor, byPolicy.offset)
    // Without a topic ID, there is no way to tell whether the topic was recreated.
    const isSameLog = !isRecreated && topicId !== ZERO_UUID && cursor.wasInLog
    // If an unclean election truncated the log, the remaining records were already read, so resume at the end.
    const staysAtEnd = isSameLog || (policy === 'nearest' && !isRecreated)
    const isBeyondEnd = cursor.queue.fetched.offset > logEnd.offset
    const offset = truncatedTo ?? (staysAtEnd && isBeyondEnd ? logEnd : byPolicy).offset
    let { end } = range
    if (range.untilEnd) end = isRecreated ? logEnd.offset : Math.min(end, logEnd.offset)
    owner.replaceCursor({ topicId, start: { offset, epoch: -1 }, unresolvedStart: null, end })
    owner.cursor.startsAtEarliest = offset === byPolicy.offset
    // Forget the committed offset, so that the next commit is not skipped as redundant. After the reset, the same
    // offset may refer to a different record.
    owner.committed = UNKNOWN_OFFSET
    if (isRecreated) this.onRecreated(owner)
  }
}

/** Throws if the log now starts after the cursor's position, unless the cursor only wants the first record there is. */
function checkNothingMissed(cluster: Cluster, cursor: Cursor, logStart: number): void {
  const { topic, partition, range, queue } = cursor
  const { offset } = queue.fetched
  const deleted = estimateRecords([
    { start: offset, end: logStart, restores: restoreCount(cluster.cachedTopic(topic)) },
  ])
  if (deleted === 0 || (cursor.startsAtEarliest && offset === range.start.offset)) return
  const problem = `offsets ${offset} to ${logStart - 1} were deleted before the group read them`
  throw Object.assign(new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, `topic ${topic} partition ${partition}`, problem), {
    fix: `To continue without these records, set onOutOfRange: 'earliest', or move the group to offset ${logStart} with millrace group reset-offsets. If retention deleted them, raise the topic's retention.`,
  })
}
