/** An object remembers so many turns with others. Later records count as if they followed each other. */
const MAX_TURNS = 10_000

/**
 * The offsets of the records of an object, as ranges. Objects of several schemas or folders are written side by side, so that their offsets take turns. With these
 * ranges the source finds the order again.
 */
export class RecordOffsets {
  /** Pairs: how many offsets are left out, and how many follow. */
  private readonly steps: number[] = []
  private next: number

  constructor(first: number) {
    this.next = first
  }

  /** Whether none is left out. */
  get isWhole(): boolean {
    return this.steps.length <= 2
  }

  add(offset: number): void {
    const last = this.steps.length - 1
    if (offset === this.next && last > 0) this.steps[last] = (this.steps[last] as number) + 1
    else if (last < 2 * MAX_TURNS) this.steps.push(offset - this.next, 1)
    this.next = offset + 1
  }

  toString(): string {
    return this.steps.join()
  }
}

/** Tells the offsets of the records of an object, one after the other. What the text does not tell follows without a gap. */
export class OffsetReader {
  private readonly steps: number[]
  private at = 0
  private left = 0
  /** That of the present record. */
  offset: number

  constructor(first: number, text = '') {
    this.offset = first
    this.steps = text === '' ? [] : text.split(',').map(Number)
    this.enter()
  }

  /** Goes on to the next record. */
  pass(): void {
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
