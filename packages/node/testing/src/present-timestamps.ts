import type { ByteHandler, ByteStreams } from '@millrace/base'
import { ProduceApi, type ProduceRequest } from '@millrace/protocol'
import { baseTimestamp, crcMatches, maxTimestamp, setMaxTimestamp, splitBatches, writeInt64 } from '@millrace/records'
import { decodeFrame, RequestSplitter } from './request-splitter.ts'
import type { TestClock } from './test-clock.ts'

/** A record timestamp up to this old counts as "now". This is the default delivery timeout. */
const PRESENT_MS = 120_000

/**
 * Shifts the timestamps of newly produced records to the nodes' clock. When a test advances that clock, clients stay on
 * real time. Without the shift, their records would look old and be deleted by retention. Only timestamps close to the
 * real time are shifted.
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
  private readonly splitter = new RequestSplitter((key) => key === ProduceApi.key && this.clock.aheadMs > 0)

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
    for (const { bytes, isRequest } of this.splitter.push(chunk)) {
      if (isRequest) this.correct(bytes)
      this.handler.data(bytes)
    }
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

/**
 * Returns the record batches of a produce request, as views into `frame`. Returns an empty list for a malformed
 * request, which the node will reject anyway.
 */
function findBatches(frame: Uint8Array): readonly Uint8Array[] {
  const { topicData = [] } = (decodeFrame(frame)?.value ?? {}) as Partial<ProduceRequest>
  return topicData.flatMap(({ partitionData }) =>
    partitionData.flatMap(({ records }) => (records === null ? [] : [records])),
  )
}
