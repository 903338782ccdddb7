import { ErrorCode } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import { responseError } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { type Denials, denialsAmong, MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { type FetchPosition, fetchRecords, throttledFetchBytes } from '../consumer/fetch-requests.ts'
import { ClosedError, KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientTimer } from '../world.ts'

/** Where to read batches. */
export interface BatchPosition extends TopicPartition {
  /** The topic id, so that a recreated topic is never read by mistake. `ZERO_UUID` if it has none. */
  readonly topicId: string
  readonly offset: number
}

/** Batches as the broker stores them, with the partition's state. */
export interface StoredBatches {
  /**
   * The batches, starting with the one that contains or follows the offset. The last may be incomplete. Empty if none
   * arrived in time.
   */
  readonly bytes: Uint8Array
  /**
   * True if all earlier partitions in the response were empty, so the response had room for this one. An empty `bytes`
   * then means that there is no batch at the offset, or that the broker is still downloading it from remote storage.
   */
  readonly wasFirst: boolean
  readonly highWatermark: number
  /** The first offset of the oldest open transaction, or the high watermark. */
  readonly lastStableOffset: number
  readonly logStart: number
  /**
   * The epoch of the leader that was queried. If the epoch changes between reads, the batches may come from another
   * replica, in which compaction has removed different records.
   */
  readonly leaderEpoch: number
}

const SETTINGS = { minBytes: 1, committedOnly: false }
const IDLE_WAIT_MS = 500
/**
 * The maximum wait time when fetching busy partitions (those whose last read returned batches). It is short, so that a
 * partition that has run out of batches does not delay the others.
 */
const BUSY_WAIT_MS = 20
/**
 * The minimum interval between long polls grows by this much for each idle partition. A record in any one partition
 * ends the poll for all of them. With thousands of partitions, polling again immediately would saturate the client and
 * the broker.
 */
const BACKOFF_PER_PARTITION_MS = 0.25
const PARTITION_BYTES = 1024 * 1024
const MAX_BYTES = 8 * 1024 * 1024
/**
 * The longest throttle time that is honored. A broker can ask for a pause of several days, but the reader tries again
 * sooner, in case the quota has been raised.
 */
const MAX_THROTTLE_MS = 30_000
/**
 * A read fails if throttling has kept its fetches empty for this long. It could otherwise wait forever, because Apache
 * Kafka never sends a batch that is larger than ten seconds' worth of quota.
 */
const MAX_WITHHELD_MS = 120_000
const WITHHELD =
  'the broker has throttled all fetches for two minutes: raise the consumer_byte_rate quota of this client'

interface PendingRead extends FetchPosition {
  /** When a broker first withheld the response because of a quota. */
  withheldAtMs?: number
  /** The epoch of the leader that was queried last. */
  leaderEpoch?: number
  resolve(batches: StoredBatches): void
  reject(error: Error): void
}

/**
 * The connections for one kind of fetch: either for busy partitions or for idle ones. A broker handles a connection's
 * requests sequentially, so on a shared connection a long poll would block the fetches for busy partitions.
 */
interface Lane {
  readonly pool: ConnectionPool
  readonly maxWaitMs: number
  /** Brokers with a request in flight, or in backoff. */
  readonly requested: Set<number>
}

/**
 * Reads raw batches from any partitions, for tools that mirror topics. The reader tracks no positions and does not
 * retry errors.
 *
 * Concurrent reads from the same broker are combined into two fetch requests: a quick one for the partitions whose last
 * read returned batches, and a long poll for the idle partitions.
 */
export class BatchReader {
  private readonly cluster: Cluster
  private readonly settings: typeof SETTINGS & { readonly maxPartitionBytes: number }
  private readonly busy: Lane
  private readonly idle: Lane
  /**
   * The offset at which each idle partition last returned no batches. Only a read at exactly this offset uses the long
   * poll, because a read at a lower offset may still find batches.
   */
  private readonly quiet = new Map<string, number>()
  private readonly refresher: MetadataRefresher
  private readonly closed: () => void
  private readonly backoffs = new Set<ClientTimer>()
  private reads: PendingRead[] = []
  private isSending = false
  private isClosed = false

  /** Called by `client.batchReader`. */
  constructor(cluster: Cluster, closed: () => void, partitionBytes = PARTITION_BYTES) {
    this.cluster = cluster
    this.settings = { ...SETTINGS, maxPartitionBytes: partitionBytes }
    this.closed = closed
    this.busy = { pool: new ConnectionPool(cluster.options), maxWaitMs: BUSY_WAIT_MS, requested: new Set() }
    this.idle = { pool: new ConnectionPool(cluster.options), maxWaitMs: IDLE_WAIT_MS, requested: new Set() }
    this.refresher = new MetadataRefresher(cluster, (denials) => this.deny(denials))
  }

  /**
   * Reads the batches at a position. If there are none yet, waits up to half a second. The wait is shorter on the first
   * call, and after a call that returned batches.
   *
   * Rejects with `KafkaError` for a partition error, and with other errors if the leader does not respond. If the
   * broker throttles the client, the call waits up to two minutes and then rejects with THROTTLING_QUOTA_EXCEEDED.
   */
  read({ topic, topicId, partition, offset: next }: BatchPosition): Promise<StoredBatches> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) return reject(new ClosedError('the reader was closed'))
      this.reads.push({ topic, topicId, partition, next, resolve, reject })
      this.sendSoon()
    })
  }

  /** Closes the reader and its connections. Pending and later reads reject with `ClosedError`. */
  close(): void {
    this.isClosed = true
    for (const { pool } of [this.busy, this.idle]) pool.close()
    for (const backOff of this.backoffs) backOff.cancel()
    for (const { reject } of this.reads) reject(new ClosedError('the reader was closed'))
    this.reads = []
    this.closed()
  }

  /** Schedules a send, so that concurrent reads of many partitions are merged into one request. */
  private sendSoon(): void {
    if (this.isSending) return
    this.isSending = true
    this.cluster.world.afterReading(
      () =>
        void this.refreshTopics().then(() => {
          this.isSending = false
          this.send()
        }),
    )
  }

  private async refreshTopics(): Promise<void> {
    const { cluster } = this
    const unknown = new Set(this.reads.map(({ topic }) => topic).filter((topic) => cluster.isStale(topic)))
    // Handle only authorization errors here. `send` rejects the reads of topics with other errors.
    if (unknown.size > 0) this.deny(denialsAmong([...unknown], await cluster.update([...unknown]).catch(() => null)))
  }

  private deny(denials: Denials): void {
    if (denials.size === 0) return
    for (const { topic, reject } of this.reads)
      if (denials.has(topic)) reject(denials.get(topic)?.needing('read') as Error)
    this.reads = this.reads.filter(({ topic }) => !denials.has(topic))
  }

  private send(): void {
    const requests = new Map([this.busy, this.idle].map((lane) => [lane, new Map<number, Map<string, PendingRead>>()]))
    const left: PendingRead[] = []
    for (const pending of this.reads) {
      const leader = this.cluster.isRecreated(pending) ? -1 : this.cluster.leader(pending.topic, pending.partition)
      const lane = this.quiet.get(readKey(pending)) === pending.next ? this.idle : this.busy
      const together = requests.get(lane)?.get(leader) ?? new Map<string, PendingRead>()
      // Include each partition only once per fetch. Responses do not repeat the fetch offset, so two results for one
      // partition could not be told apart.
      const key = `${pending.topic}/${pending.partition}`
      if (leader < 0) this.refuse(pending, this.withoutLeader(pending))
      else if (lane.requested.has(leader) || together.has(key)) left.push(pending)
      else requests.get(lane)?.set(leader, together.set(key, pending))
    }
    this.reads = left
    for (const [lane, byLeader] of requests)
      for (const [leader, reads] of byLeader) void this.sendFetch(lane, leader, [...reads.values()])
  }

  private withoutLeader({ topic, topicId, partition }: PendingRead): KafkaError {
    const known = this.cluster.cachedTopic(topic)
    if (this.cluster.isRecreated({ topic, topicId }))
      return new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic}`, 'it was deleted and recreated')
    const exists = known !== null && partition < known.partitions.length
    const code = exists ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return new KafkaError(code, `topic ${topic} partition ${partition}`)
  }

  private refuse(pending: PendingRead, error: Error): void {
    this.refresher.requestUpdate(pending.topic)
    pending.reject(error)
  }

  /** Sends one Fetch request for these reads. Never rejects. */
  private async sendFetch(lane: Lane, leader: number, reads: readonly PendingRead[]): Promise<void> {
    const { pool, requested, maxWaitMs } = lane
    requested.add(leader)
    const { cluster } = this
    const beganMs = cluster.world.now()
    // Start at a random partition for fairness, because the broker fills its response in request order.
    const first = Math.floor(cluster.world.random() * reads.length)
    const positions = [...reads.slice(first), ...reads.slice(0, first)]
    const query = { broker: leader, positions, maxBytes: maxBytesFor(reads, beganMs) }
    for (const pending of reads)
      pending.leaderEpoch = cluster.cachedTopic(pending.topic)?.partitions[pending.partition]?.leaderEpoch ?? -1
    const response = await fetchRecords({ cluster, pool }, query, { ...this.settings, maxWaitMs }).catch(
      (error: Error) => error,
    )
    if (response instanceof Error) for (const pending of reads) this.refuse(pending, response)
    else this.deliver(response, positions)
    const quiet = lane === this.idle ? reads.length : 0
    const backoffMs = Math.max(
      Math.min(quiet * BACKOFF_PER_PARTITION_MS, IDLE_WAIT_MS) - (cluster.world.now() - beganMs),
      response instanceof Error ? 0 : Math.min(response.throttleTimeMs, MAX_THROTTLE_MS),
    )
    if (backoffMs >= 1 && !this.isClosed) await this.backOff(backoffMs)
    requested.delete(leader)
    if (this.reads.length > 0) this.sendSoon()
  }

  private backOff(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.cluster.world.after(ms, () => {
        this.backoffs.delete(timer)
        resolve()
      })
      this.backoffs.add(timer)
    })
  }

  /**
   * Retries a throttled read. A client that exceeds its quota gets a response with a throttle time and no partitions
   * (KIP-219).
   */
  private retryRead(pending: PendingRead, what: string): void {
    const nowMs = this.cluster.world.now()
    pending.withheldAtMs ??= nowMs
    if (this.isClosed) pending.reject(new ClosedError('the reader was closed'))
    else if (nowMs - pending.withheldAtMs < MAX_WITHHELD_MS) this.reads.push(pending)
    else pending.reject(new KafkaError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, what, WITHHELD))
  }

  private deliver({ responses, throttleTimeMs }: FetchResponse, reads: readonly PendingRead[]): void {
    const byKey = new Map(
      responses.flatMap(({ topic, topicId, partitions }) =>
        partitions.map((data) => [`${topic === '' ? topicId : topic}/${data.partitionIndex}`, data] as const),
      ),
    )
    const isEmpty = [...byKey.values()].every(({ records }) => (records?.length ?? 0) === 0)
    for (const [at, pending] of reads.entries()) {
      const { topic, topicId, partition, leaderEpoch = -1 } = pending
      const what = `topic ${topic} partition ${partition}`
      const data = byKey.get(`${topic}/${partition}`) ?? byKey.get(`${topicId}/${partition}`)
      if (data === undefined && throttleTimeMs > 0) {
        this.retryRead(pending, what)
        continue
      }
      if (data?.errorCode !== ErrorCode.NONE) {
        this.refuse(pending, responseError(data, what))
        continue
      }
      const { records, highWatermark, lastStableOffset, logStartOffset: logStart } = data
      const bytes = records ?? new Uint8Array()
      if (bytes.length === 0) this.quiet.set(readKey(pending), pending.next)
      else if (this.quiet.get(readKey(pending)) === pending.next) this.quiet.delete(readKey(pending))
      pending.resolve({ bytes, wasFirst: at === 0 || isEmpty, highWatermark, lastStableOffset, logStart, leaderEpoch })
    }
  }
}

function maxBytesFor(reads: readonly PendingRead[], nowMs: number): number {
  const sinceMs = reads.reduce((first, { withheldAtMs }) => Math.min(first, withheldAtMs ?? nowMs), nowMs)
  return throttledFetchBytes(MAX_BYTES, nowMs - sinceMs)
}

function readKey({ topic, topicId, partition }: PendingRead): string {
  return `${topicId}/${topic}/${partition}`
}
