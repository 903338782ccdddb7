import { assert, firstIndex } from '@millrace/base'

/**
 * The state of a record. `acknowledged` and `archived` are final. A `rejected` or `exhausted` record is waiting for its
 * dead letter to be written. Kafka calls both of these waiting states "archiving".
 */
export type RecordState = 'available' | 'acquired' | 'rejected' | 'exhausted' | 'acknowledged' | 'archived'

export interface OffsetRange {
  readonly firstOffset: number
  readonly lastOffset: number
}

/** Consecutive records that are in the same state. */
export interface Run {
  firstOffset: number
  lastOffset: number
  state: RecordState
  deliveryCount: number
  /** How many records were delivered together when this run was last acquired, including those of other runs. */
  deliverySize: number
  /** The member that holds the lock, and when it expires. Meaningful only while the records are acquired. */
  holder: string
  expiresMs: number
}

/** The unfinished records of a share partition that have the same state and delivery count. */
export interface DeliveryTally {
  readonly state: 'available' | 'acquired' | 'archiving'
  readonly deliveryCount: number
  readonly firstOffset: number
  records: number
}

export const rangeLength = ({ firstOffset, lastOffset }: OffsetRange): number => lastOffset - firstOffset + 1

export const isFinished = ({ state }: Run): boolean => state === 'acknowledged' || state === 'archived'

export const isArchiving = ({ state }: Run): boolean => state === 'rejected' || state === 'exhausted'

/**
 * The in-flight records of a share partition, stored as runs: ranges of consecutive offsets with the same state. The
 * runs cover `[startOffset, endOffset)` without holes. Records from `endOffset` on are available and were never
 * delivered.
 *
 * Finished (acknowledged or archived) runs are dropped from the front, and merged when adjacent. Every finished run
 * therefore follows an unfinished one. This limits the number of runs to twice the number of unfinished records,
 * however wide the offset range is.
 */
export class Runs {
  startOffset: number
  endOffset: number
  /** The numbers of records in the runs, by state. */
  readonly counts = { available: 0, acquired: 0, archiving: 0, finished: 0 }
  private readonly list: Run[] = []

  constructor(startOffset: number) {
    this.startOffset = startOffset
    this.endOffset = startOffset
  }

  get all(): readonly Readonly<Run>[] {
    return this.list
  }

  get unfinished(): number {
    return this.endOffset - this.startOffset - this.counts.finished
  }

  /** Counts the unfinished records by state and delivery count, excluding those that were never delivered. */
  tally(): DeliveryTally[] {
    const tallies = new Map<string, DeliveryTally>()
    for (const run of this.list) {
      const { deliveryCount, firstOffset } = run
      if (isFinished(run) || deliveryCount === 0) continue
      const state = run.state === 'available' || run.state === 'acquired' ? run.state : 'archiving'
      const key = `${state} ${deliveryCount}`
      const tally = tallies.get(key) ?? { state, deliveryCount, firstOffset, records: 0 }
      tally.records += rangeLength(run)
      tallies.set(key, tally)
    }
    return [...tallies.values()]
  }

  /** The first run with available records at or after `offset`. */
  availableFrom(offset: number): Readonly<Run> | undefined {
    if (this.counts.available === 0) return undefined
    const { list } = this
    for (let index = this.indexOf(offset); index < list.length; index++)
      if (list[index]?.state === 'available') return list[index]
    return undefined
  }

  /** Whether the member holds the locks of all these records. */
  isHeld({ firstOffset, lastOffset }: OffsetRange, member: string): boolean {
    if (firstOffset < this.startOffset || lastOffset >= this.endOffset) return false
    for (let index = this.indexOf(firstOffset); ; index++) {
      const run = this.list[index] as Run
      if (run.state !== 'acquired' || run.holder !== member) return false
      if (run.lastOffset >= lastOffset) return true
    }
  }

  /**
   * Splits the runs at the bounds of `range`, and calls `change` for each run inside. Offsets below the start offset
   * are ignored. `change` must not alter a run's offsets.
   */
  update(range: OffsetRange, change: (run: Run) => void): void {
    const first = Math.max(range.firstOffset, this.startOffset)
    if (first > range.lastOffset) return
    this.extendTo(range.lastOffset + 1)
    const from = this.splitAt(first)
    const to = this.splitAt(range.lastOffset + 1)
    for (let index = from; index < to; index++) {
      const run = this.list[index] as Run
      this.count(run, -1)
      change(run)
      this.count(run, 1)
    }
    this.merge(Math.max(0, from - 1), Math.min(this.list.length, to + 1))
    this.dropFinished()
  }

  updateAll(change: (run: Run) => void): void {
    this.update({ firstOffset: this.startOffset, lastOffset: this.endOffset - 1 }, change)
  }

  checkInvariants(): void {
    const recounted = new Runs(this.startOffset)
    let next = this.startOffset
    let followsFinished = true
    for (const run of this.list) {
      assert(run.firstOffset === next && run.lastOffset >= next, 'the in-flight records have a hole or an overlap')
      assert(!(followsFinished && isFinished(run)), 'finished records were neither merged nor dropped')
      recounted.count(run, 1)
      next = run.lastOffset + 1
      followsFinished = isFinished(run)
    }
    assert(next === this.endOffset, 'the in-flight records do not reach the end offset')
    for (const state of ['available', 'acquired', 'archiving', 'finished'] as const)
      assert(recounted.counts[state] === this.counts[state], 'a count of in-flight records is wrong')
  }

  /** Returns the index of the run that contains `offset`, or else of the next run. */
  private indexOf(offset: number): number {
    const { list } = this
    return firstIndex(list.length, (index) => (list[index] as Run).lastOffset >= offset)
  }

  private extendTo(endOffset: number): void {
    if (endOffset <= this.endOffset) return
    this.list.push({
      firstOffset: this.endOffset,
      lastOffset: endOffset - 1,
      state: 'available',
      deliveryCount: 0,
      deliverySize: 0,
      holder: '',
      expiresMs: 0,
    })
    this.counts.available += endOffset - this.endOffset
    this.endOffset = endOffset
  }

  /** Makes a run begin at `offset`, and returns its index. */
  private splitAt(offset: number): number {
    const index = this.indexOf(offset)
    const run = this.list[index]
    if (run === undefined || run.firstOffset === offset) return index
    this.list.splice(index + 1, 0, { ...run, firstOffset: offset })
    run.lastOffset = offset - 1
    return index + 1
  }

  private merge(from: number, to: number): void {
    const { list } = this
    let kept = from
    for (let index = from + 1; index < to; index++) {
      const run = list[index] as Run
      if (!tryMerge(list[kept] as Run, run)) list[++kept] = run
    }
    if (kept + 1 < to) list.splice(kept + 1, to - kept - 1)
  }

  private dropFinished(): void {
    const first = this.list[0]
    if (first === undefined || !isFinished(first)) return
    this.list.shift()
    this.count(first, -1)
    this.startOffset = first.lastOffset + 1
  }

  private count(run: Run, sign: 1 | -1): void {
    const { counts } = this
    const records = sign * rangeLength(run)
    if (run.state === 'available') counts.available += records
    else if (run.state === 'acquired') counts.acquired += records
    else if (isArchiving(run)) counts.archiving += records
    else counts.finished += records
  }
}

/**
 * Merges `next` into `run` if their states are equivalent, and returns whether it did. Merging an acknowledged run with
 * an archived run gives an archived run.
 */
function tryMerge(run: Run, next: Run): boolean {
  if (isFinished(run) && isFinished(next)) {
    if (run.state !== next.state) run.state = 'archived'
    run.deliveryCount = Math.max(run.deliveryCount, next.deliveryCount)
  } else if (!canMerge(run, next)) return false
  run.lastOffset = next.lastOffset
  return true
}

function canMerge(run: Run, next: Run): boolean {
  if (run.state !== next.state || run.deliveryCount !== next.deliveryCount) return false
  if (isArchiving(run)) return true
  if (run.deliverySize !== next.deliverySize) return false
  return run.state === 'available' || (run.holder === next.holder && run.expiresMs === next.expiresMs)
}
