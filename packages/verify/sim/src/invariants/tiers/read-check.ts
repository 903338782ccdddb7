import { ErrorCode } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { baseOffset, splitBatches } from '@millrace/records'
import { committedBatches } from '../../workload/transactions/committed-reads.ts'
import { assertInvariant } from '../assert-invariant.ts'
import type { TierContext, TierModel } from './tier-model.ts'

/** The special timestamps of ListOffsets. */
export const SPECIAL_TIMES = {
  latest: -1,
  earliest: -2,
  maxTimestamp: -3,
  earliestLocal: -4,
  latestTiered: -5,
  earliestPending: -6,
} as const

export type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]

/**
 * Checks one response against the model. Create it when sending the request. The request must carry the current leader
 * epoch.
 */
export class ReadCheck {
  readonly model: TierModel
  readonly epoch: number
  private readonly facts: TierContext
  private readonly who: string
  /** The model's committed end, confirmed deletion offset and local log start when the request was sent. */
  private readonly end: number
  private readonly goneBelow: number
  private readonly localStart: number
  private readonly isLeader: boolean

  constructor(model: TierModel, broker: number, facts: TierContext) {
    const { state, end, mirrors, name } = model.log
    this.model = model
    this.facts = facts
    this.epoch = state.leaderEpoch
    this.who = `n${broker} ${name}`
    this.end = end
    this.isLeader = broker === state.leader
    this.goneBelow = this.isLeader ? model.goneBelow : 0
    this.localStart = mirrors.get(broker)?.logStart ?? 0
  }

  /** False if the log that the request was meant for no longer exists. */
  get applies(): boolean {
    const { isDeleted, log } = this.model
    return !isDeleted && log.uncleanEpoch <= (this.isLeader ? this.epoch : -1)
  }

  fetched(answer: FetchedPartition, from: number, isolationLevel: number): void {
    const { model, who } = this
    if (answer.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE)
      return assertInvariant(
        from < model.deletedBelow || from > this.end,
        'acked-is-readable',
        () =>
          `${who} answers OFFSET_OUT_OF_RANGE at ${from}, but [${model.deletedBelow},${this.end}) must exist; ${model.text}`,
      )
    const batches = splitBatches(answer.records ?? new Uint8Array(0))
    if (answer.errorCode !== ErrorCode.NONE || batches.length === 0) return
    this.exists(from, 'a fetch')
    this.startsAt(answer.logStartOffset)
    const wrong = model.content.difference(batches, from)
    assertInvariant(
      wrong === null,
      'offset-names-one-record',
      () => `${who} answers a fetch from ${from} with ${wrong}`,
    )
    if (from < this.localStart) this.facts.count('records read from the bucket')
    if (isolationLevel === 1) this.checkIsolation(answer, from)
  }

  /** Checks the result of ListOffsets with `read_uncommitted`. */
  listed(time: number, answer: { readonly offset: number; readonly timestamp: number }): void {
    if (time === SPECIAL_TIMES.earliest) return this.startsAt(answer.offset)
    assertInvariant(
      this.isResult(time, answer),
      'offset-lookup',
      () =>
        `${this.who} answers ListOffsets for ${time} with ${JSON.stringify(answer)}, while it has [${this.model.deletedBelow},${this.end}); ${this.model.text}`,
    )
  }

  private isResult(
    time: number,
    { offset, timestamp }: { readonly offset: number; readonly timestamp: number },
  ): boolean {
    const { log, head, ends, deletedBelow, content } = this.model
    const hasRemote = this.localStart > deletedBelow
    switch (time) {
      case SPECIAL_TIMES.latest:
        return offset >= this.end && offset <= Math.max(log.end, deletedBelow)
      case SPECIAL_TIMES.earliestLocal:
        return offset >= this.localStart && offset <= Math.max(head.endOffset, deletedBelow)
      case SPECIAL_TIMES.latestTiered:
        return ends.has(offset + 1) && (!hasRemote || offset + 1 >= this.localStart)
      case SPECIAL_TIMES.earliestPending:
        return (ends.has(offset) || offset <= deletedBelow) && (!hasRemote || offset >= this.localStart)
      case SPECIAL_TIMES.maxTimestamp: {
        // As in Kafka, the result is empty while the record with the highest timestamp is uncommitted.
        const max =
          offset < 0 ? Math.max(...content.writtenFrom(this.end).map((batch) => batch.maxTimestamp)) : timestamp
        return (
          this.isRecord(offset, timestamp) &&
          [...content.records(deletedBelow, this.end)].every((record) => record.timestamp <= max)
        )
      }
      default:
        if (offset >= 0 && offset < this.localStart) this.facts.count('time found in the bucket')
        return (
          this.isRecord(offset, timestamp) &&
          (offset < 0 || timestamp >= time) &&
          [...content.records(deletedBelow, offset < 0 ? this.end : offset)].every((record) => record.timestamp < time)
        )
    }
  }

  /** Whether a lookup result matches the log. An empty result and a transaction marker are valid too. */
  private isRecord(offset: number, timestamp: number): boolean {
    if (offset < 0) return true
    this.exists(offset, 'a search')
    const [batch] = this.model.content.between(offset)
    return (batch?.records.find((record) => record.offset === offset)?.timestamp ?? batch?.maxTimestamp) === timestamp
  }

  private checkIsolation(answer: FetchedPartition, from: number): void {
    const { content } = this.model
    const { committed, next } = committedBatches(answer, from)
    const visible = new Set(committed.map((batch) => baseOffset(batch, 0)))
    for (const batch of content.between(from, next)) {
      if (batch.records.length === 0) continue
      const outcome = content.findOutcome(batch)
      assertInvariant(
        outcome === (visible.has(batch.base) ? 'commit' : 'abort'),
        'read-committed',
        () =>
          `${this.who} answers a fetch from ${from} with the aborted transactions ${JSON.stringify(answer.abortedTransactions)}, but that of producer ${batch.producer} at ${batch.base} is "${outcome}"`,
      )
      if (outcome === 'abort' && batch.base < this.localStart) this.facts.count('aborted records read from the bucket')
    }
  }

  /**
   * Checks a log start offset that a broker reported. Each replica applies retention independently, so another replica
   * may still have earlier records. The model therefore treats those records as permanently deleted only once the
   * remote tier starts at the same offset.
   */
  private startsAt(start: number): void {
    const { model } = this
    this.exists(start, 'the log start')
    model.deleted(start, 'start-has-cause', `the log of ${this.who}`)
    if (this.isLeader && start === model.head.startOffset) model.goneBelow = Math.max(model.goneBelow, start)
  }

  private exists(offset: number, what: string): void {
    assertInvariant(
      offset >= this.goneBelow,
      'deleted-stays-deleted',
      () =>
        `${this.who} returns offset ${offset} for ${what}, but the records below ${this.goneBelow} were deleted; ${this.model.text}`,
    )
  }
}
