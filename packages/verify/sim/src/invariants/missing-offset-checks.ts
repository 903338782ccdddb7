import { getOrInsert } from '@millrace/base'
import type { TopicPartition } from '@millrace/history-checker'
import { assertInvariant } from './assert-invariant.ts'
import { partitionText } from './metadata-checks.ts'
import type { PartitionModel } from './partition-model.ts'
import type { ReplicaWatch } from './replica-watch.ts'

/**
 * An error response in which a broker claims to lack the records before an offset. A client that receives such an error
 * skips records, duplicates them, or stops.
 */
export interface MissingOffsetReport extends TopicPartition {
  /** OFFSET_OUT_OF_RANGE for a fetch, or OUT_OF_ORDER_SEQUENCE_NUMBER for the oldest in-flight batch of a producer. */
  readonly kind: 'out-of-range' | 'out-of-order'
  /** The fetch offset, or the end of the producer's last acknowledged batch. */
  readonly offset: number
  readonly broker: number
  /** When the request was sent. */
  readonly invokedUs: number
}

/** The state of a replica from a given time on. */
interface ReplicaSample {
  readonly atUs: number
  /** The epoch in which the replica was leading, or -1 if it was not the leader. */
  readonly leads: number
  readonly committedEnd: number
}

/**
 * Checks that a broker reports records as missing only for a valid reason: they were deleted, lost in an unclean
 * election or not yet committed, or the broker is a stale or damaged leader. A lagging follower must redirect the
 * client to the leader instead.
 */
export class MissingOffsetChecks {
  private readonly model: PartitionModel
  private readonly moments = new Map<number, ReplicaSample[]>()
  private highestStart = 0

  constructor(model: PartitionModel) {
    this.model = model
  }

  /** Records a replica's current state. Call it after each step of the replica. */
  ran({ mirror: { node }, leads, logStart }: ReplicaWatch, atUs: number): void {
    const committedEnd = this.model.end
    this.highestStart = Math.max(this.highestStart, logStart)
    const moments = getOrInsert(this.moments, node, () => [])
    const last = moments.at(-1)
    if (last?.leads !== leads || last.committedEnd !== committedEnd) moments.push({ atUs, leads, committedEnd })
  }

  check(denial: MissingOffsetReport): void {
    const { model } = this
    const { kind, offset, broker } = denial
    assertInvariant(
      model.uncleanEpoch >= 0 || this.isDeleted(denial) || this.mayBeMissing(denial),
      'DenialHasCause',
      () =>
        `n${broker} answers ${kind} at offset ${offset} of ${model.name}, but [${this.highestStart},${model.end}) is committed; ${partitionText(model.state)}`,
    )
  }

  private isDeleted({ kind, offset }: MissingOffsetReport): boolean {
    const start = Math.max(this.highestStart, ...[...this.model.watches].map(({ replica }) => replica.log.logStart))
    return kind === 'out-of-range' ? offset < start : start > 0 && offset <= start
  }

  /** Whether the records could legitimately be missing at any moment between the request and its response. */
  private mayBeMissing({ offset, broker, invokedUs }: MissingOffsetReport): boolean {
    const { state, mirrors } = this.model
    const moments = this.moments.get(broker) ?? []
    const first = moments.findLastIndex(({ atUs }) => atUs < invokedUs)
    const isExcused = (leads: number): boolean => leads < state.leaderEpoch || mirrors.get(broker)?.damaged === true
    return moments
      .slice(Math.max(0, first))
      .some(({ leads, committedEnd }) => offset > committedEnd || (leads >= 0 && isExcused(leads)))
  }
}
