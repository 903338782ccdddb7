import { ErrorCode } from '@millrace/base'
import { deliveryCounters, type DeliveryOptions } from '../../src/index.ts'
import type { OffsetRange } from '../../src/partition/runs.ts'
import type { Acknowledgement } from '../../src/types.ts'

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4]

export interface ModelRecord {
  readonly offset: number
  readonly isDeliverable: boolean
  state: 'available' | 'acquired' | 'archiving' | 'finished'
  deliveries: number
  holder: string
  expiresMs: number
}

export function offsetsOf({ firstOffset, lastOffset }: OffsetRange): number[] {
  return Array.from({ length: lastOffset - firstOffset + 1 }, (_, at) => firstOffset + at)
}

/** A simple reference model of delivery that keeps one object per offset. */
export class Model {
  readonly records: ModelRecord[] = []
  readonly counters = deliveryCounters()
  options: DeliveryOptions
  logStart = 0

  constructor(options: DeliveryOptions) {
    this.options = options
  }

  append(count: number, isDeliverable: boolean): void {
    const fresh = { isDeliverable, state: 'available', deliveries: 0, holder: '', expiresMs: 0 } as const
    for (let at = 0; at < count; at++) this.records.push({ ...fresh, offset: this.records.length })
  }

  inState(state: ModelRecord['state']): ModelRecord[] {
    return this.records.filter((record) => record.state === state)
  }

  heldBy(member: string): ModelRecord[] {
    return this.inState('acquired').filter(({ holder }) => holder === member)
  }

  /** Locks the first `count` available records in the range. Undeliverable offsets along the way are archived. */
  acquire(member: string, { count, ...range }: OffsetRange & { count: number }, nowMs: number): ModelRecord[] {
    const taken: ModelRecord[] = []
    for (const record of this.records.slice(range.firstOffset, range.lastOffset + 1)) {
      if (record.state !== 'available') continue
      if (!record.isDeliverable) record.state = 'finished'
      else if (taken.length < count) taken.push(record)
      else break
    }
    const lock = { state: 'acquired', holder: member, expiresMs: nowMs + this.options.lockDurationMs }
    for (const record of taken) Object.assign(record, lock, { deliveries: record.deliveries + 1 })
    this.counters.acquired += taken.length
    return taken
  }

  acknowledge(member: string, acknowledgements: readonly Acknowledgement[], nowMs: number): ErrorCode {
    const held = this.heldBy(member)
    const all = acknowledgements.flatMap(({ acknowledgeTypes: types, isUncounted = false, ...range }) =>
      offsetsOf(range).map((offset, at) => ({
        record: this.records[offset] as ModelRecord,
        type: (types[at] ?? types[0]) as number,
        isUncounted,
      })),
    )
    if (all.some(({ record, type }) => !held.includes(record) || (type === RENEW && !this.options.mayRenew)))
      return ErrorCode.INVALID_RECORD_STATE
    this.revert(all.filter(({ type, isUncounted }) => isUncounted && type === RELEASE).map(({ record }) => record))
    for (const { record, type } of all) this.apply(record, type, nowMs)
    return ErrorCode.NONE
  }

  releaseAll(member: string): void {
    for (const record of this.heldBy(member)) this.apply(record, RELEASE, 0)
  }

  expire(nowMs: number): void {
    for (const record of this.inState('acquired').filter(({ expiresMs }) => expiresMs <= nowMs)) {
      record.state = 'available'
      this.counters.expired++
    }
  }

  /** Ends locks as if their records had not been delivered. */
  revert(records: readonly ModelRecord[]): void {
    for (const record of records) Object.assign(record, { state: 'available', deliveries: record.deliveries - 1 })
  }

  /** Ensures that no record stays available once it is at the delivery limit or below the log start. */
  settle(): void {
    for (const record of this.inState('available'))
      if (record.deliveries >= this.options.deliveryCountLimit) this.abandon(record, 'exhausted')
      else if (record.offset < this.logStart) record.state = 'finished'
  }

  private apply(record: ModelRecord, type: number, nowMs: number): void {
    if (type === REJECT) return this.abandon(record, 'rejected')
    if (type === RENEW) record.expiresMs = nowMs + this.options.lockDurationMs
    else record.state = type === RELEASE ? 'available' : 'finished'
    if (type !== GAP) this.counters[type === ACCEPT ? 'accepted' : type === RELEASE ? 'released' : 'renewed']++
  }

  private abandon(record: ModelRecord, cause: 'rejected' | 'exhausted'): void {
    record.state = this.options.hasDeadLetters ? 'archiving' : 'finished'
    this.counters[cause]++
  }
}
