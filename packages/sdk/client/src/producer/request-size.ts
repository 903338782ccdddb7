/** A request size below the limits of Kafka's Java client (1 MiB) and Azure Event Hubs (1,046,528 bytes). */
const CAUTIOUS_REQUEST_BYTES = 1_000_000
/** The preferred request size, because large requests save CPU time. Kafka and Millrace accept 100 MiB by default. */
const LARGE_REQUEST_BYTES = 8 * 1024 * 1024
/**
 * Brokers that support this Produce version (Apache Kafka 2.8) are assumed to accept large requests. This is a
 * heuristic, because no API reports the size limit. It excludes Azure Event Hubs, which has a low limit and supports
 * only older versions.
 */
const ACCEPTS_LARGE_REQUESTS = 9
/**
 * Upper bounds for the overhead per request and per partition. The client ID, transactional ID and topic names are
 * counted separately.
 */
const REQUEST_FIELD_BYTES = 40
const PARTITION_FIELD_BYTES = 32
/** Compression can enlarge random data, by at most this header size plus the fraction `COMPRESSION_GROWTH`. */
const COMPRESSION_HEADER_BYTES = 64
const COMPRESSION_GROWTH = 1 / 64

/** The size limit of a producer's requests. */
export class RequestSize {
  /** Whether `maxRequestBytes` is set. If not, an oversized batch is sent alone, for the broker to accept or reject. */
  private readonly isStrict: boolean
  private readonly headerBytes: number
  private limit: number

  constructor(maxRequestBytes: number | undefined, ids: readonly (string | null | undefined)[]) {
    this.isStrict = maxRequestBytes !== undefined
    this.headerBytes = REQUEST_FIELD_BYTES + Buffer.byteLength(ids.join(''))
    this.limit = maxRequestBytes ?? CAUTIOUS_REQUEST_BYTES
  }

  /** The bytes available for batches in a request. */
  get capacity(): number {
    return this.limit - this.headerBytes
  }

  /** Chooses the default limit by a broker's highest Produce version. */
  adaptTo(version: number): void {
    if (!this.isStrict) this.limit = version >= ACCEPTS_LARGE_REQUESTS ? LARGE_REQUEST_BYTES : CAUTIOUS_REQUEST_BYTES
  }

  /** Returns an upper bound for the bytes that a batch adds to a request, given its uncompressed size. */
  estimate(topic: string, batchBytes: number): number {
    return batchBytes * (1 + COMPRESSION_GROWTH) + COMPRESSION_HEADER_BYTES + PARTITION_FIELD_BYTES + topic.length
  }

  /** Returns the largest uncompressed batch size that is certain to fit into a request. */
  maxBatchBytes(topic: string): number {
    if (!this.isStrict) return Number.POSITIVE_INFINITY
    return Math.max(1, Math.floor((this.capacity - this.estimate(topic, 0)) / (1 + COMPRESSION_GROWTH)))
  }

  /** Whether a batch of this compressed size is too large even for a request of its own. */
  refuses(topic: string, batchBytes: number): boolean {
    return this.isStrict && batchBytes + PARTITION_FIELD_BYTES + topic.length > this.capacity
  }
}
