// Writes log files in the formats of the released versions. This module deliberately avoids the `storage` package,
// because the formats of that package may change.
import { appendFileSync, utimesSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { crc32c, lastOffset, leaderEpoch, maxTimestamp, writeInt64 } from '@millrace/records'
import { FIRST_OFFSET, MIB } from './contents.ts'

const INDEX_INTERVAL_BYTES = 4096
const SNAPSHOT_HEADER_BYTES = 10
const PRODUCER_BYTES = 46
const ABORTED_BYTES = 32

export function fileName(offset: number, kind: 'log' | 'index' | 'timeindex' | 'snapshot'): string {
  return `${String(offset).padStart(20, '0')}.${kind}`
}

/** Writes a checkpoint file in Kafka's text format: a version, the number of lines, and the lines. */
export function writeCheckpoint(path: string, lines: readonly string[]): void {
  writeFileSync(path, `0\n${lines.length}\n${lines.map((line) => `${line}\n`).join('')}`)
}

/** The segments, indexes and leader epochs of one log. */
export class LogFiles {
  endOffset = FIRST_OFFSET
  sizeBytes = 0
  private readonly directory: string
  private readonly epochs: string[] = []
  private epoch = -1
  private readonly buffer = new Uint8Array(4 * MIB)
  private buffered = 0
  private segment = new SegmentIndexes(FIRST_OFFSET)

  constructor(directory: string) {
    this.directory = directory
  }

  /** Appends a copy of the batch, which must begin at `endOffset`. */
  append(batch: Uint8Array): void {
    if (leaderEpoch(batch, 0) !== this.epoch) {
      this.epoch = leaderEpoch(batch, 0)
      this.epochs.push(`${this.epoch} ${this.endOffset}`)
    }
    if (this.buffered + batch.length > this.buffer.length) this.writeBuffer()
    this.buffer.set(batch, this.buffered)
    this.buffered += batch.length
    this.segment.add(batch)
    this.sizeBytes += batch.length
    this.endOffset = lastOffset(batch, 0) + 1
  }

  /**
   * Starts a new segment. `snapshot` is the producer snapshot that a node would write at this roll. It may be omitted,
   * because a node can open the log without it.
   */
  roll(snapshot?: Uint8Array): void {
    this.endSegment(snapshot)
    this.segment = new SegmentIndexes(this.endOffset)
  }

  /** Finishes the log with the files that a clean shutdown leaves. */
  close(snapshot: Uint8Array): void {
    this.endSegment(snapshot)
    writeCheckpoint(join(this.directory, 'leader-epoch-checkpoint'), this.epochs)
  }

  private endSegment(snapshot: Uint8Array | undefined): void {
    this.writeBuffer()
    this.segment.write(this.directory)
    if (snapshot !== undefined) writeFileSync(join(this.directory, fileName(this.endOffset, 'snapshot')), snapshot)
  }

  private writeBuffer(): void {
    appendFileSync(
      join(this.directory, fileName(this.segment.baseOffset, 'log')),
      this.buffer.subarray(0, this.buffered),
    )
    this.buffered = 0
  }
}

class SegmentIndexes {
  readonly baseOffset: number
  /** Pairs of a relative offset and a position. */
  private readonly offsets: [number, number][] = []
  /** Pairs of a timestamp and a relative offset. */
  private readonly times: [number, number][] = []
  private newest: [number, number] = [-1, 0]
  private position = 0

  constructor(baseOffset: number) {
    this.baseOffset = baseOffset
  }

  add(batch: Uint8Array): void {
    const offset = lastOffset(batch, 0) - this.baseOffset
    if (maxTimestamp(batch, 0) > this.newest[0]) this.newest = [maxTimestamp(batch, 0), offset]
    if (this.position - (this.offsets.at(-1)?.[1] ?? 0) > INDEX_INTERVAL_BYTES) {
      this.offsets.push([offset, this.position])
      this.addTime()
    }
    this.position += batch.length
  }

  write(directory: string): void {
    this.addTime()
    const offsets = Buffer.alloc(this.offsets.length * 8)
    this.offsets.forEach(([offset, position], at) => {
      offsets.writeInt32BE(offset, at * 8)
      offsets.writeInt32BE(position, at * 8 + 4)
    })
    const times = Buffer.alloc(this.times.length * 12)
    this.times.forEach(([timestamp, offset], at) => {
      writeInt64(times, at * 12, timestamp)
      times.writeInt32BE(offset, at * 12 + 8)
    })
    writeFileSync(join(directory, fileName(this.baseOffset, 'index')), offsets)
    writeFileSync(join(directory, fileName(this.baseOffset, 'timeindex')), times)
    // Backdate the file, because retention also checks its modification time.
    const written = new Date(Math.min(this.newest[0], Date.now()))
    if (this.position > 0) utimesSync(join(directory, fileName(this.baseOffset, 'log')), written, written)
  }

  private addTime(): void {
    if (this.newest[0] > (this.times.at(-1)?.[0] ?? -1)) this.times.push(this.newest)
  }
}

/** A producer's last batch, which has one record and producer epoch 0. */
export interface LastBatch {
  readonly producerId: number
  readonly sequence: number
  readonly offset: number
  readonly timestamp: number
  readonly coordinatorEpoch: number
}

/** Builds a producer snapshot file: the producer entries in Kafka's format, followed by the aborted transactions. */
export class Snapshot {
  private readonly bytes: Buffer
  private producerAt = SNAPSHOT_HEADER_BYTES
  private abortedAt: number

  constructor(producers = 0, aborted = 0) {
    this.abortedAt = SNAPSHOT_HEADER_BYTES + producers * PRODUCER_BYTES
    this.bytes = Buffer.alloc(this.abortedAt + aborted * ABORTED_BYTES)
    this.bytes.writeInt16BE(1, 0)
    this.bytes.writeInt32BE(producers, 6)
  }

  addProducer({ producerId, sequence, offset, timestamp, coordinatorEpoch }: LastBatch): void {
    const { bytes, producerAt: at } = this
    writeInt64(bytes, at, producerId)
    bytes.writeInt32BE(sequence, at + 10)
    writeInt64(bytes, at + 14, offset)
    writeInt64(bytes, at + 26, timestamp)
    bytes.writeInt32BE(coordinatorEpoch, at + 34)
    // No transaction is open.
    writeInt64(bytes, at + 38, -1)
    this.producerAt += PRODUCER_BYTES
  }

  /** Adds an aborted single-record transaction that overlapped no other transaction. */
  addAborted(producerId: number, offset: number): void {
    const { bytes, abortedAt: at } = this
    writeInt64(bytes, at, producerId)
    // The fields are the first offset, the marker's offset and the resulting last stable offset.
    for (let field = 0; field < 3; field++) writeInt64(bytes, at + 8 + 8 * field, offset + field)
    this.abortedAt += ABORTED_BYTES
  }

  finish(): Uint8Array {
    this.bytes.writeUInt32BE(crc32c(this.bytes, 6), 2)
    return this.bytes
  }
}
