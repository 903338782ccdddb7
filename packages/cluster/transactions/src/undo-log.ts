import { LIMITS } from '@millrace/base'
import { ProducerRows } from './producer-rows.ts'

/**
 * Tables with very many producers are slow to reload, so their undo log may be up to this many times the usual size.
 */
const MAX_FACTOR = 64

/**
 * Keeps the producer rows as they were before the latest appends, so that a truncation can restore them without reading
 * the log while clients wait.
 */
export class UndoLog {
  /** The lowest offset to which the saved rows can roll back the state. */
  floor: number
  private readonly rows = new ProducerRows()
  /** The end offset of the batch that changed each row, oldest first. */
  private ends: number[] = []
  /** The index of the first entry that is still used. */
  private first = 0

  constructor(floor: number) {
    this.floor = floor
  }

  get bytes(): number {
    return this.rows.bytes + this.ends.length * 8
  }

  /** Saves a row before a batch with this end offset changes it. */
  push(from: ProducerRows, row: number, end: number): void {
    const { undoAppends } = LIMITS
    const capacity = Math.min(Math.max(undoAppends, from.size / 16), undoAppends * MAX_FACTOR)
    if (this.ends.length - this.first >= capacity) this.forget()
    this.rows.addCopy(from, row)
    this.ends.push(end)
  }

  /** Drops the saved rows below the high watermark `offset`, which no truncation will need. */
  committedUpTo(offset: number): void {
    while (this.first < this.ends.length && (this.ends[this.first] as number) <= offset) this.forget()
  }

  /** Restores, newest first, every row that was changed by a batch ending above `endOffset`. */
  undo(endOffset: number, restore: (rows: ProducerRows, row: number) => void): void {
    let size = this.ends.length
    while (size > this.first && (this.ends[size - 1] as number) > endOffset) restore(this.rows, --size)
    this.ends.length = size
    this.rows.shrink(size)
  }

  private forget(): void {
    this.floor = this.ends[this.first++] as number
    if (this.first === this.ends.length) this.drop()
    else if (this.first >= Math.max(LIMITS.undoAppends, this.ends.length / 2)) this.compact()
  }

  private drop(): void {
    this.ends = []
    this.rows.shrink(0)
    this.first = 0
  }

  private compact(): void {
    const kept = this.ends.length - this.first
    for (let row = 0; row < kept; row++) this.rows.copy(row, this.rows, this.first + row)
    this.ends.splice(0, this.first)
    this.rows.shrink(kept)
    this.first = 0
  }
}
