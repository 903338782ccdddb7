import { LIMITS } from '@millrace/base'

/** A read that returns within this time came from the page cache, or from a disk that is as fast. */
export const CACHED_READ_US = 1000

/** What a finished read shows about the page cache. */
export interface ReadOutcome {
  readonly bytes: number
  /** Whether a piece took longer than {@link CACHED_READ_US}. A busy CPU can cause this too. */
  readonly isSlow: boolean
  /** How many of the bytes may have come from the device, or 0 if that was not measured. */
  readonly deviceBytes: number
}

/**
 * One sequential reader of a file. It predicts whether the next read hits the page cache, and decides how far to read
 * ahead. This class does no I/O and has no clock.
 */
export class ReadStream {
  readonly #start: number
  /** The range of the last read. */
  #from: number
  #to: number
  /** The end of what has been read, including readahead. */
  #loadedTo: number
  #source: 'unknown' | 'cache' | 'device' = 'unknown'

  constructor(at: number) {
    this.#start = this.#from = this.#to = this.#loadedTo = at
  }

  get loadedTo(): number {
    return this.#loadedTo
  }

  /** Whether a read from `at` belongs to this stream. Readers go back to the start of a batch that was cut off. */
  isContinuedAt(at: number): boolean {
    return this.#from <= at && at <= this.#loadedTo
  }

  expectsHit(at: number, bytes: number): boolean {
    if (this.#source === 'cache') return bytes <= 2 * (this.#to - this.#from)
    return this.#loadedTo > this.#to && at + bytes <= this.#loadedTo
  }

  onRead(at: number, outcome: ReadOutcome): void {
    this.#from = at
    this.#to = at + outcome.bytes
    // A hit on what this stream has fetched from the device says nothing about the rest of the file.
    if (this.#source !== 'device' || this.#to - this.#loadedTo > outcome.bytes / 2) this.#learn(outcome)
    this.#loadedTo = Math.max(this.#loadedTo, this.#to)
  }

  onReadahead(outcome: ReadOutcome): void {
    this.#learn(outcome)
    this.#loadedTo += outcome.bytes
  }

  /**
   * How many bytes to read ahead from `loadedTo`. Readahead keeps the disk busy while the reader processes what it has,
   * and merges small reads into fewer disk operations. It is at most twice what the stream has read so far.
   */
  get readaheadBytes(): number {
    const bytes = this.#to - this.#from
    if (this.#source !== 'device' || this.#from === this.#start || this.#loadedTo - this.#to >= bytes) return 0
    const mergedBytes = Math.min(2 * (this.#to - this.#start), LIMITS.ioWindowBytes / 2)
    return Math.min(Math.max(bytes, Math.floor(mergedBytes)), 4 * LIMITS.ioWindowBytes)
  }

  #learn({ bytes, isSlow, deviceBytes }: ReadOutcome): void {
    this.#source = deviceBytes > bytes / 2 ? 'device' : isSlow ? 'unknown' : 'cache'
  }
}
