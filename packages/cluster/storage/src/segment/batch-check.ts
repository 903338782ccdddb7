// Applies the check of stored batches to segment files.
import {
  BATCH_HEADER_BYTES,
  batchBytes,
  BatchCheck,
  continueCrc32c,
  crc32c,
  CRC_MISMATCH,
  headerProblem,
  type KnownEpochs,
  storedCrc,
  wholeBatchBytes,
} from '@millrace/records'

/** The CRC covers a batch from this position on. */
export const CRC_FROM = 21

/** The start of a batch in a segment file. */
export interface BatchStart {
  readonly position: number
  readonly offset: number
}

/** Receives an intact batch, whose header is at index `at` of `bytes`, and which begins at `position` of its file. */
export type OnBatch = (bytes: Uint8Array, at: number, position: number) => void

/** Applies {@link BatchCheck} to a file that is read in chunks of any size. It keeps at most one batch. */
export class ChunkCheck {
  /** Selects the batches that `onBatch` receives whole. Of the others it may receive only the header. */
  needsRecords: ((header: Uint8Array, at: number) => boolean) | undefined
  readonly batches: BatchCheck
  readonly #onBatch: OnBatch | undefined
  readonly #header = new Uint8Array(BATCH_HEADER_BYTES)
  #position: number
  /** How many bytes of the current batch earlier chunks contained. */
  #seen = 0
  #crc = 0
  /** The current batch, if its records are needed and it spans chunks. */
  #kept: Uint8Array | null = null

  constructor({ position, offset }: BatchStart, epochs: KnownEpochs, onBatch?: OnBatch) {
    this.batches = new BatchCheck(offset, epochs)
    this.#position = position
    this.#onBatch = onBatch
  }

  /** The start of the first batch that has not passed. */
  get reached(): BatchStart {
    return { position: this.#position, offset: this.batches.next }
  }

  /** Checks the next bytes of a file in which a batch ends at position `end`. Returns the first problem, or null. */
  push(chunk: Uint8Array, end: number): string | null {
    for (let at = 0; at < chunk.length;) {
      const wholeBytes = this.#seen === 0 ? wholeBatchBytes(chunk, at) : 0
      const bytes = wholeBytes > 0 ? wholeBytes : Math.min(this.#missingBytes, chunk.length - at)
      const problem = wholeBytes > 0 ? this.#whole(chunk, at, end) : this.#part(chunk.subarray(at, at + bytes), end)
      if (problem !== null) return problem
      at += bytes
    }
    return null
  }

  /** The bytes that complete the current header, or else the current batch. */
  get #missingBytes(): number {
    return (this.#seen < BATCH_HEADER_BYTES ? BATCH_HEADER_BYTES : batchBytes(this.#header, 0)) - this.#seen
  }

  #whole(chunk: Uint8Array, at: number, end: number): string | null {
    return headerProblem(chunk, at, end - this.#position) ?? this.batches.whole(chunk, at) ?? this.#pass(chunk, at)
  }

  #part(part: Uint8Array, end: number): string | null {
    const header = this.#header
    const remaining = end - this.#position
    if (this.#seen < BATCH_HEADER_BYTES) header.set(part, this.#seen)
    else this.#crc = continueCrc32c(this.#crc, part)
    this.#kept?.set(part, this.#seen)
    this.#seen += part.length
    if (this.#seen < Math.min(BATCH_HEADER_BYTES, remaining)) return null
    if (this.#seen === BATCH_HEADER_BYTES) this.#crc = crc32c(header, CRC_FROM, BATCH_HEADER_BYTES)
    const problem = headerProblem(header, 0, remaining)
    if (problem === null && this.#seen === BATCH_HEADER_BYTES && this.needsRecords?.(header, 0) === true)
      (this.#kept = new Uint8Array(batchBytes(header, 0))).set(header)
    if (problem !== null || this.#missingBytes > 0) return problem
    if (this.#crc !== storedCrc(header, 0)) return CRC_MISMATCH
    return this.batches.header(header, 0) ?? this.#pass(this.#kept ?? header, 0)
  }

  #pass(bytes: Uint8Array, at: number): null {
    this.#onBatch?.(bytes, at, this.#position)
    this.#position += batchBytes(bytes, at)
    this.#seen = 0
    this.#kept = null
    return null
  }
}
