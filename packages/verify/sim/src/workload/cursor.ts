import type { PartitionView } from './cluster-view.ts'

/** The start position: the start or the end of the log, or the first record with at least this timestamp. */
export type Start = 'earliest' | 'latest' | number

/** The position of a consumer in one partition. */
export class Cursor {
  /** The metadata of the partition, which the client keeps up to date. */
  readonly view: PartitionView
  /** The next offset to read; null until it is looked up. */
  offset: number | null = null
  start: Start = 'earliest'
  /** Whether the position was changed since the last poll. */
  moved = true
  /** The leader epoch of the last batch that was read; -1 if there is none. */
  batchEpoch = -1
  /** The lowest leader epoch to fetch from. Earlier leaders may lack records that were already read. */
  minEpoch = -1
  /** The last leader epoch in which the log was checked for truncation. */
  comparedEpoch = -1
  busy = false
  notBeforeUs = 0
  /** Whether the last response was empty because the position is at the high watermark. */
  atEnd = false

  constructor(view: PartitionView) {
    this.view = view
  }

  moveTo(start: Start): void {
    this.start = start
    this.offset = null
    this.moved = true
    this.batchEpoch = -1
    this.atEnd = false
  }

  seek(offset: number): void {
    this.moveTo('earliest')
    this.offset = offset
  }
}
