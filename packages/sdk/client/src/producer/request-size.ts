/** Below the limits of Kafka's Java client (1 MiB) and of Azure Event Hubs (1,046,528 bytes). */
const CAUTIOUS_REQUEST_BYTES = 1_000_000
/** Larger requests cost less CPU time. Apache Kafka and Millrace accept 100 MiB by default. */
const LARGE_REQUEST_BYTES = 8 * 1024 * 1024
/** The Produce version of Apache Kafka 2.8. No API reports the limit, but Event Hubs has an older version. */
const ACCEPTS_LARGE_REQUESTS = 9
/** Upper bounds for the fields of a request apart from its two IDs, and for those of a partition apart from its topic's name. */
const REQUEST_FIELD_BYTES = 40
const PARTITION_FIELD_BYTES = 32
/** Compression can make random data larger, by less than a frame header and this share. */
const COMPRESSION_HEADER_BYTES = 64
const COMPRESSION_GROWTH = 1 / 64

/** The size limit of a producer's requests. */
export class RequestSize {
  /** Without the option, a batch that exceeds the default is sent alone, and the broker decides. */
  private readonly isStrict: boolean
  private readonly headerBytes: number
  private limit: number

  constructor(maxRequestBytes: number | undefined, ids: readonly (string | null | undefined)[]) {
    this.isStrict = maxRequestBytes !== undefined
    this.headerBytes = REQUEST_FIELD_BYTES + Buffer.byteLength(ids.join(''))
    this.limit = maxRequestBytes ?? CAUTIOUS_REQUEST_BYTES
  }

  /** What is left for the batches. */
  get capacity(): number {
    return this.limit - this.headerBytes
  }

  /** Chooses the default limit by a broker's highest Produce version. */
  adaptTo(version: number): void {
    if (!this.isStrict) this.limit = version >= ACCEPTS_LARGE_REQUESTS ? LARGE_REQUEST_BYTES : CAUTIOUS_REQUEST_BYTES
  }

  /** An upper bound for what a batch of this size before compression adds to a request. */
  estimate(topic: string, batchBytes: number): number {
    return batchBytes * (1 + COMPRESSION_GROWTH) + COMPRESSION_HEADER_BYTES + PARTITION_FIELD_BYTES + topic.length
  }

  /** The size before compression up to which a batch is certain to be sent. */
  maxBatchBytes(topic: string): number {
    if (!this.isStrict) return Number.POSITIVE_INFINITY
    return Math.max(1, Math.floor((this.capacity - this.estimate(topic, 0)) / (1 + COMPRESSION_GROWTH)))
  }

  /** Whether a batch of this size after compression must not be sent, even alone. */
  refuses(topic: string, batchBytes: number): boolean {
    return this.isStrict && batchBytes + PARTITION_FIELD_BYTES + topic.length > this.capacity
  }
}
