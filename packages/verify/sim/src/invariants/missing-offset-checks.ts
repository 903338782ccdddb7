import { getOrInsert } from '@millrace/base'
import type { TopicPartition } from '@millrace/history-checker'
import { assertInvariant } from './assert-invariant.ts'
import { partitionText } from './metadata-checks.ts'
import type { PartitionModel } from './partition-model.ts'
import type { ReplicaWatch } from './replica-watch.ts'

/** A response by which a broker reports that it lacks the records before an offset. Clients then skip or duplicate records, or stop. */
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
  /** The epoch in which it led; -1 if it did not. */
  readonly leads: number
  readonly committedEnd: number
}

/**
 * Decides whether a broker may report records as missing. It may if they were deleted, lost in an unclean election or not committed yet, or if it is a
 * leader that was replaced or whose disk is damaged. A follower that lacks committed records must send the client to the leader.
 */
export class MissingOffsetChecks {
  private readonly model: PartitionModel
  private readonly moments = new Map<number, ReplicaSample[]>()
  private highestStart = 0

  constructor(model: PartitionModel) {
    this.model = model
  }

  /** Call it after each step of a replica. */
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

  /** Looks at all moments between the request and its response. */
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
