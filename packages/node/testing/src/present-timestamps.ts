import type { ByteHandler, ByteStreams } from '@millrace/base'
import { decodeRequest, type ProduceRequest } from '@millrace/protocol'
import {
  baseTimestamp,
  crcMatches,
  maxTimestamp,
  readInt16,
  readInt32,
  setMaxTimestamp,
  splitBatches,
  writeInt64,
} from '@millrace/records'
import type { TestClock } from './test-clock.ts'

const PRODUCE = 0
/** Bytes of a request up to the API key. */
const START_BYTES = 6
/** How old a record's timestamp can be when a client stamped it with the present: the usual delivery timeout. */
const PRESENT_MS = 120_000

/**
 * Clients keep the real time when a test moves the clocks of the nodes. A record that a client stamps with the present would then be old from the
 * start, and retention would delete it. So such timestamps become the present of the nodes; all others stay as they are.
 */
export function withPresentTimestamps(inner: ByteStreams, clock: TestClock): ByteStreams {
  return {
    connect: (to, handler) => inner.connect(to, handler),
    listen: (at, accept, done) => inner.listen(at, (stream) => new Requests(accept(stream), clock), done),
  }
}

/** Finds the produce requests in the bytes of a connection. All other bytes pass unchanged. */
class Requests implements ByteHandler {
  private readonly handler: ByteHandler
  private readonly clock: TestClock
  /** Bytes of the current request that are still to pass. */
  private passing = 0
  /** The beginning of a request, until `needed` bytes of it are there. */
  private begun: Uint8Array[] = []
  private begunBytes = 0
  private needed = 0

  constructor(handler: ByteHandler, clock: TestClock) {
    this.handler = handler
    this.clock = clock
  }

  opened(): void {
    this.handler.opened()
  }

  drained(): void {
    this.handler.drained()
  }

  closed(why: string): void {
    this.handler.closed(why)
  }

  data(chunk: Uint8Array): void {
    if (chunk.length <= this.passing) {
      this.passing -= chunk.length
      return this.handler.data(chunk)
    }
    if (this.begunBytes + chunk.length < this.needed) return this.keep(chunk)
    const bytes = this.begun.length === 0 ? chunk : Buffer.concat([...this.begun, chunk])
    this.begun = []
    this.begunBytes = 0
    this.needed = 0
    const end = this.readRequests(bytes)
    this.passing = Math.max(0, end - bytes.length)
    if (end > 0) this.handler.data(bytes.subarray(0, end))
    if (end < bytes.length) this.keep(bytes.subarray(end))
  }

  /** Returns the end of what can pass; it may be beyond the end of `bytes`. */
  private readRequests(bytes: Uint8Array): number {
    let at = this.passing
    while (at < bytes.length) {
      this.needed = START_BYTES
      if (at + START_BYTES > bytes.length) return at
      const size = 4 + readInt32(bytes, at)
      // The node rejects such a request and closes the connection.
      if (size < START_BYTES) return Number.POSITIVE_INFINITY
      if (readInt16(bytes, at + 4) === PRODUCE && this.clock.aheadMs > 0) {
        this.needed = size
        if (at + size > bytes.length) return at
        this.correct(bytes.subarray(at + 4, at + size))
      }
      at += size
    }
    this.needed = 0
    return at
  }

  private keep(bytes: Uint8Array): void {
    this.begun.push(new Uint8Array(bytes))
    this.begunBytes += bytes.length
  }

  private correct(frame: Uint8Array): void {
    for (const records of findBatches(frame))
      for (const batch of splitBatches(records)) {
        const [first, last] = [baseTimestamp(batch, 0), maxTimestamp(batch, 0)]
        if (!this.isPresent(first) || !this.isPresent(last) || !crcMatches(batch, 0)) continue
        writeInt64(batch, BASE_TIMESTAMP_AT, first + this.clock.aheadMs)
        setMaxTimestamp(batch, 0, last + this.clock.aheadMs)
      }
  }

  private isPresent(timestamp: number): boolean {
    return Math.abs(this.clock.realMs() - timestamp) <= PRESENT_MS
  }
}

const BASE_TIMESTAMP_AT = 27

/** The record batches of a produce request, as views. Empty if it cannot be decoded: the node then rejects it. */
function findBatches(frame: Uint8Array): readonly Uint8Array[] {
  try {
    const { value } = decodeRequest(frame)
    if (value === null) return []
    return (value as ProduceRequest).topicData.flatMap(({ partitionData }) =>
      partitionData.flatMap(({ records }) => (records === null ? [] : [records])),
    )
  } catch {
    return []
  }
}
