/**
 * The maximum number of offset ranges that an object stores. Any further records are assumed to have consecutive
 * offsets.
 */
const MAX_RANGES = 10_000

/**
 * The offsets of an object's records, stored as ranges. Objects for different schemas or directories are written
 * concurrently, so their offsets interleave. The source uses these ranges to restore the order.
 */
export class RecordOffsets {
  /** Pairs of counts: the offsets skipped, then the consecutive offsets present. */
  private readonly steps: number[] = []
  private next: number

  constructor(first: number) {
    this.next = first
  }

  /** Whether there are no gaps. */
  get isContiguous(): boolean {
    return this.steps.length <= 2
  }

  /** The approximate memory that the ranges use. */
  get bytes(): number {
    return 8 * this.steps.length
  }

  add(offset: number): void {
    const last = this.steps.length - 1
    if (offset === this.next && last > 0) this.steps[last] = (this.steps[last] as number) + 1
    else if (last < 2 * MAX_RANGES) this.steps.push(offset - this.next, 1)
    this.next = offset + 1
  }

  toString(): string {
    return this.steps.join()
  }
}

/**
 * Iterates over the record offsets that `RecordOffsets` stored for an object. After the last stored range, offsets are
 * assumed to be consecutive.
 */
export class OffsetReader {
  private readonly steps: number[]
  private at = 0
  private left = 0
  /** The offset of the current record. */
  offset: number

  constructor(first: number, text = '') {
    this.offset = first
    this.steps = text === '' ? [] : text.split(',').map(Number)
    this.enter()
  }

  /** Advances to the next record. */
  advance(): void {
    this.offset++
    this.left--
    if (this.left === 0) this.enter()
  }

  private enter(): void {
    const [gap = 0, count = Number.POSITIVE_INFINITY] = this.steps.slice(this.at, this.at + 2)
    this.at += 2
    this.offset += gap
    this.left = count
  }
}
