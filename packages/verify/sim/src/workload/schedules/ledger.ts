import { type ConsumedRecord, partitionOfKey, type RecordHeader } from '@millrace/client'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { DEAD_LETTER_TOPIC, MAX_MESSAGE_BYTES, TARGET_PARTITIONS } from './plan.ts'

/** The header that identifies a record. The value cannot serve as an identifier, because it may be null. */
export const SERIAL_HEADER = 'serial'
const DEAD_LETTER_HEADER_PREFIX = '__connect.errors.'

/** The content of a scheduled record. */
export interface Content {
  readonly dueMs: number
  readonly key: string | null
  readonly value: string | null
  readonly partition: number | null
  readonly timestamp: number | null
}

/** A call of `send` or `cancel`. */
export interface Change {
  /** The sequence number of the call. */
  readonly serial: number
  readonly id: string
  readonly producer: string
  /** The scheduled content, or null for a cancellation. */
  readonly content: Content | null
  readonly sentMs: number
  /** The result of the call. `failed` means that it was definitely rejected, or that its transaction was aborted. */
  outcome: 'unknown' | 'acknowledged' | 'failed'
  /** When the call (and its transaction, if any) was acknowledged, or Infinity if it was not. */
  acknowledgedMs: number
}

type Scheduled = Change & { readonly content: Content }
type Headers = Pick<ConsumedRecord, 'headers'>

/**
 * Tracks the records that programs schedule, replace and cancel, and checks the delivery invariants. All times are true
 * times, without clock skew.
 *
 * A program replaces or cancels a scheduled record only after it knows the outcome of its previous call for that
 * schedule ID. The changes for each ID therefore appear in the log in call order.
 */
export class ScheduleLedger {
  readonly changes: Change[] = []
  /** Whether the operator has requested compaction for the topic to which scheduled records are delivered. */
  mayBeCompacted = false
  private readonly byId = new Map<string, Change[]>()
  private readonly nowMs: () => number

  constructor(nowMs: () => number) {
    this.nowMs = nowMs
  }

  begin(call: Pick<Change, 'id' | 'producer' | 'content'>): Change {
    const serial = this.changes.length
    const change: Change = { ...call, serial, sentMs: this.nowMs(), outcome: 'unknown', acknowledgedMs: Infinity }
    this.changes.push(change)
    this.byId.set(call.id, [...(this.byId.get(call.id) ?? []), change])
    return change
  }

  end(change: Change, outcome: Change['outcome']): void {
    change.outcome = outcome
    if (outcome === 'acknowledged') change.acknowledgedMs = this.nowMs()
  }

  /**
   * Finds the `send` call that scheduled a record. The record may come from the schedule topic, the target topic or the
   * dead letter topic.
   */
  find({ headers }: Headers): Scheduled {
    const serial = text(headers.find(({ key }) => key === SERIAL_HEADER)?.value ?? null)
    const change = this.changes[Number(serial ?? Number.NaN)]
    assertInvariant(isScheduled(change), 'delivered-intact', () => `no program has scheduled a record ${serial}`)
    return change
  }

  /** Called when a broker appends a record to the target or dead letter topic, even if the transaction later aborts. */
  appended(record: Headers): void {
    const change = this.find(record)
    const earlyMs = change.content.dueMs - this.nowMs()
    assertInvariant(earlyMs <= 0, 'never-early', () => `${describe(change)} is written ${earlyMs.toFixed(3)} ms early`)
    const isDead = ({ key }: RecordHeader): boolean => key.startsWith(DEAD_LETTER_HEADER_PREFIX)
    assertInvariant(
      !record.headers.some(isDead) || this.mayBeRejected(change.content),
      'rejected-is-dead-letter',
      () => `${describe(change)} is a dead letter, but the target accepts it`,
    )
  }

  /**
   * Checks all committed records of the target and dead letter topics, and returns counts of the outcomes. Call this
   * once no record due before `endMs` is still pending.
   */
  check(records: readonly ConsumedRecord[], endMs: number): Record<string, number> {
    const copies = Map.groupBy(records, (record) => this.find(record))
    const scheduled = this.changes.filter(isScheduled)
    for (const change of scheduled) this.checkCopies(change, copies.get(change) ?? [], endMs)
    for (const record of records) checkContent(this.find(record), record)
    this.checkOrder(records.filter(({ topic }) => topic !== DEAD_LETTER_TOPIC))
    const marginsMs = scheduled.map((change) => change.content.dueMs - (this.withdrawal(change)?.acknowledgedMs ?? 0))
    return {
      'scheduled record delivered': records.length,
      'scheduled record became a dead letter': records.filter(({ topic }) => topic === DEAD_LETTER_TOPIC).length,
      'withdrawn within 10 ms before the due time': marginsMs.filter((ms) => ms > 0 && ms < 10).length,
      'withdrawn too late': scheduled.filter((entry) => copies.has(entry) && this.withdrawal(entry) !== undefined)
        .length,
      'schedule changed with an unknown outcome': this.changes.filter(({ outcome }) => outcome === 'unknown').length,
    }
  }

  private checkCopies(change: Scheduled, copies: readonly ConsumedRecord[], endMs: number): void {
    const { outcome, content } = change
    const found = (): string => {
      const positions = copies.map(({ topic, partition, offset }) => `${topic}-${partition} offset ${offset}`)
      return `${describe(change)} is ${copies.length === 0 ? 'in no topic' : `at ${positions.join(' and ')}`}`
    }
    if (copies.length === 0) {
      const isCurrent = outcome === 'acknowledged' && this.later(change).every((next) => next.outcome === 'failed')
      const invariant = isOversized(content) ? 'rejected-is-dead-letter' : 'never-lost'
      return assertInvariant(!isCurrent || content.dueMs >= endMs, invariant, found)
    }
    assertInvariant(outcome !== 'failed', 'aborted-has-no-effect', () => `${found()}, but was aborted or refused`)
    assertInvariant(copies.length === 1, 'delivered-once', found)
    const withdrawal = this.withdrawal(change)
    const marginMs = content.dueMs - (withdrawal?.acknowledgedMs ?? Infinity)
    assertInvariant(
      marginMs <= 0,
      'withdrawal-wins',
      () => `${found()}, but change ${withdrawal?.serial} was acknowledged ${marginMs.toFixed(3)} ms before it was due`,
    )
  }

  /** Checks the delivery order. `records` must be in offset order within each partition. */
  private checkOrder(records: readonly ConsumedRecord[]): void {
    const ties = new Map<string, Scheduled[]>()
    for (const record of records) {
      const change = this.find(record)
      const { key, dueMs } = change.content
      if (key === null) continue
      const tie = `${record.partition} ${key} ${dueMs}`
      const before = ties.get(tie) ?? []
      const overtaker = before.find((other) => precedes(change, other))
      assertInvariant(
        overtaker === undefined,
        'ties-keep-order',
        () => `${describe(change)} is delivered after record ${overtaker?.serial}, which has its key and due time`,
      )
      ties.set(tie, [...before, change])
    }
  }

  private later({ id, serial }: Change): readonly Change[] {
    return (this.byId.get(id) ?? []).filter((other) => other.serial > serial)
  }

  /** The first acknowledged cancellation or replacement of a record. */
  private withdrawal(change: Change): Change | undefined {
    return this.later(change).find(({ outcome }) => outcome === 'acknowledged')
  }

  private mayBeRejected(content: Content): boolean {
    return isOversized(content) || (content.key === null && this.mayBeCompacted)
  }
}

function checkContent(change: Scheduled, record: ConsumedRecord): void {
  const { key, value, partition, timestamp, dueMs } = change.content
  const isDeadLetter = record.topic === DEAD_LETTER_TOPIC
  const headers = record.headers.filter((header) => !isDeadLetter || !header.key.startsWith(DEAD_LETTER_HEADER_PREFIX))
  const ofKey = key === null ? record.partition : partitionOfKey(Buffer.from(key), TARGET_PARTITIONS)
  const matches = {
    key: text(record.key) === key,
    value: text(record.value) === value,
    headers: headers.length === 1,
    partition: isDeadLetter || record.partition === (partition ?? ofKey),
    timestamp: isDeadLetter || timestamp === null ? record.timestamp >= dueMs : record.timestamp === timestamp,
  }
  for (const [field, isRight] of Object.entries(matches))
    assertInvariant(isRight, 'delivered-intact', () => `${describe(change)} is delivered with the wrong ${field}`)
}

/** Whether the first record is certainly before the second in the schedule topic. */
function precedes(first: Change, second: Change): boolean {
  if (first.outcome !== 'acknowledged' || first.serial > second.serial) return false
  return first.producer === second.producer || first.acknowledgedMs <= second.sentMs
}

function isScheduled(change: Change | undefined): change is Scheduled {
  return change !== undefined && change.content !== null
}

function isOversized({ value }: Content): boolean {
  return (value?.length ?? 0) > MAX_MESSAGE_BYTES
}

function describe({ serial, id }: Change): string {
  return `record ${serial} with the ID ${id}`
}

function text(bytes: Uint8Array | null): string | null {
  return bytes === null ? null : Buffer.from(bytes).toString()
}
