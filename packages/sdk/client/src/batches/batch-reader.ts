import { ErrorCode } from '@millrace/base'
import type { FetchResponse } from '@millrace/protocol'
import type { Cluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { MetadataRefresher } from '../cluster/metadata-refresher.ts'
import { type FetchPlace, fetchRecords } from '../consumer/fetch-requests.ts'
import { ClosedError, KafkaError } from '../errors.ts'
import type { TopicPartition } from '../records/topic-partition.ts'
import type { ClientTimer } from '../world.ts'

/** Where to read batches. */
export interface BatchPlace extends TopicPartition {
  /** The topic id, so that a recreated topic is never read by mistake. `ZERO_UUID` if it has none. */
  readonly topicId: string
  readonly offset: number
}

/** Batches as the broker stores them, with the partition's state. */
export interface StoredBatches {
  /** Begins with the batch that contains the offset, or the next one, and may end with an incomplete batch. Empty if there was none in time. */
  readonly bytes: Uint8Array
  /** No other partition's data preceded this one in the response. In that case a broker that has batches returns at least one. */
  readonly wasFirst: boolean
  readonly highWatermark: number
  /** The first offset of the oldest open transaction, or the high watermark. */
  readonly lastStableOffset: number
  readonly logStart: number
  /** The epoch of the leader that was queried. Responses with different epochs may come from replicas that are compacted differently. */
  readonly leaderEpoch: number
}

const RULES = { minBytes: 1, committedOnly: false }
const IDLE_WAIT_MS = 500
/** Partitions that have just run out of batches must not hold up those that have more. */
const BUSY_WAIT_MS = 20
/** One record completes the long poll of all idle partitions. With thousands of them, a request per record would saturate both sides. */
const REST_FOR_A_PARTITION_MS = 0.25
const PARTITION_BYTES = 1024 * 1024
const MAX_BYTES = 8 * 1024 * 1024
/** Apache Kafka withholds a response that exceeds what remains of ten seconds of the quota. So the longer it does, the less is requested. */
const HALVED_AFTER_MS = 5_000
const MIN_BYTES = 16 * 1024
/** A broker may return a throttle time of days, and its quota may be raised meanwhile. */
const LONGEST_THROTTLE_MS = 30_000
/** Apache Kafka never sends a batch that is larger than ten seconds of the quota. */
const LONGEST_WITHHELD_MS = 120_000
const WITHHELD =
  'the broker has throttled all fetches for two minutes: raise the consumer_byte_rate quota of this client'

interface Wish extends FetchPlace {
  /** When a broker first withheld the response because of a quota. */
  withheldAtMs?: number
  /** The epoch of the leader that was queried last. */
  leaderEpoch?: number
  resolve(batches: StoredBatches): void
  reject(error: Error): void
}

/** Requests that are not queued behind each other: a broker processes the requests of one connection sequentially. */
interface Lane {
  readonly pool: ConnectionPool
  readonly maxWaitMs: number
  /** Brokers with a request in flight, or in backoff. */
  readonly asked: Set<number>
}

/**
 * Reads raw batches from any partitions, for tools that mirror topics. It tracks no positions and does not retry: each call reads once. The
 * calls for a broker share two requests: one for the partitions that had batches at the last call, and a long poll for the others.
 */
export class BatchReader {
  private readonly cluster: Cluster
  private readonly rules: typeof RULES & { readonly maxPartitionBytes: number }
  private readonly busy: Lane
  private readonly idle: Lane
  /** Partitions without batches at the last call, each with its offset: another caller may still be behind that. */
  private readonly quiet = new Map<string, number>()
  private readonly refresher: MetadataRefresher
  private readonly closed: () => void
  private readonly rests = new Set<ClientTimer>()
  private wishes: Wish[] = []
  private isSending = false
  private isClosed = false

  /** Called by `client.batchReader`. */
  constructor(cluster: Cluster, closed: () => void, partitionBytes = PARTITION_BYTES) {
    this.cluster = cluster
    this.rules = { ...RULES, maxPartitionBytes: partitionBytes }
    this.closed = closed
    this.busy = { pool: new ConnectionPool(cluster.options), maxWaitMs: BUSY_WAIT_MS, asked: new Set() }
    this.idle = { pool: new ConnectionPool(cluster.options), maxWaitMs: IDLE_WAIT_MS, asked: new Set() }
    this.refresher = new MetadataRefresher(cluster, () => undefined)
  }

  /**
   * Waits up to half a second for batches, but only briefly at the first call and after one that had some. Waits longer while throttled, and rejects with
   * THROTTLING_QUOTA_EXCEEDED after two minutes of that. Rejects with `KafkaError` if the partition has an error, and with other errors if its leader does not respond.
   */
  read({ topic, topicId, partition, offset: next }: BatchPlace): Promise<StoredBatches> {
    return new Promise((resolve, reject) => {
      if (this.isClosed) return reject(new ClosedError('the reader was closed'))
      this.wishes.push({ topic, topicId, partition, next, resolve, reject })
      this.sendSoon()
    })
  }

  close(): void {
    this.isClosed = true
    for (const { pool } of [this.busy, this.idle]) pool.close()
    for (const rest of this.rests) rest.cancel()
    for (const { reject } of this.wishes) reject(new ClosedError('the reader was closed'))
    this.wishes = []
    this.closed()
  }

  /** Deferred, so that calls for many partitions are merged into one request. */
  private sendSoon(): void {
    if (this.isSending) return
    this.isSending = true
    this.cluster.world.afterReading(
      () =>
        void this.learnTopics().then(() => {
          this.isSending = false
          this.send()
        }),
    )
  }

  private async learnTopics(): Promise<void> {
    const { cluster } = this
    const unknown = new Set(this.wishes.map(({ topic }) => topic).filter((topic) => cluster.stale(topic)))
    // Reads of topics that have an error are rejected below.
    if (unknown.size > 0) await cluster.update([...unknown]).catch(() => undefined)
  }

  private send(): void {
    const requests = new Map([this.busy, this.idle].map((lane) => [lane, new Map<number, Map<string, Wish>>()]))
    const left: Wish[] = []
    for (const wish of this.wishes) {
      const leader = this.cluster.isReplaced(wish) ? -1 : this.cluster.leader(wish.topic, wish.partition)
      const lane = this.quiet.get(nameOf(wish)) === wish.next ? this.idle : this.busy
      const together = requests.get(lane)?.get(leader) ?? new Map<string, Wish>()
      // A response does not include the requested offset, so a request lists each partition once.
      const place = `${wish.topic}/${wish.partition}`
      if (leader < 0) this.refuse(wish, this.withoutLeader(wish))
      else if (lane.asked.has(leader) || together.has(place)) left.push(wish)
      else requests.get(lane)?.set(leader, together.set(place, wish))
    }
    this.wishes = left
    for (const [lane, byLeader] of requests)
      for (const [leader, wishes] of byLeader) void this.ask(lane, leader, [...wishes.values()])
  }

  private withoutLeader({ topic, topicId, partition }: Wish): KafkaError {
    const known = this.cluster.known(topic)
    if (this.cluster.isReplaced({ topic, topicId }))
      return new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, `topic ${topic}`, 'it was deleted and recreated')
    const exists = known !== null && partition < known.partitions.length
    const code = exists ? ErrorCode.LEADER_NOT_AVAILABLE : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return new KafkaError(code, `topic ${topic} partition ${partition}`)
  }

  private refuse(wish: Wish, error: Error): void {
    this.refresher.ask(wish.topic)
    wish.reject(error)
  }

  /** Never rejects. */
  private async ask(lane: Lane, leader: number, wishes: readonly Wish[]): Promise<void> {
    const { pool, asked, maxWaitMs } = lane
    asked.add(leader)
    const { cluster } = this
    const beganMs = cluster.world.now()
    // The broker fills its response in this order, so the partitions are rotated.
    const first = Math.floor(cluster.world.random() * wishes.length)
    const positions = [...wishes.slice(first), ...wishes.slice(0, first)]
    const question = { leader, positions, maxBytes: maxBytesFor(wishes, beganMs) }
    for (const wish of wishes)
      wish.leaderEpoch = cluster.known(wish.topic)?.partitions[wish.partition]?.leaderEpoch ?? -1
    const answer = await fetchRecords({ cluster, pool }, question, { ...this.rules, maxWaitMs }).catch(
      (error: Error) => error,
    )
    if (answer instanceof Error) for (const wish of wishes) this.refuse(wish, answer)
    else this.give(answer, positions)
    const quiet = lane === this.idle ? wishes.length : 0
    const restMs = Math.max(
      Math.min(quiet * REST_FOR_A_PARTITION_MS, IDLE_WAIT_MS) - (cluster.world.now() - beganMs),
      answer instanceof Error ? 0 : Math.min(answer.throttleTimeMs, LONGEST_THROTTLE_MS),
    )
    if (restMs >= 1 && !this.isClosed) await this.rest(restMs)
    asked.delete(leader)
    if (this.wishes.length > 0) this.sendSoon()
  }

  private rest(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = this.cluster.world.after(ms, () => {
        this.rests.delete(timer)
        resolve()
      })
      this.rests.add(timer)
    })
  }

  /** A broker responds to a client that exceeds its quota with no partitions and a throttle time (KIP-219). */
  private askAgain(wish: Wish, what: string): void {
    const nowMs = this.cluster.world.now()
    wish.withheldAtMs ??= nowMs
    if (this.isClosed) wish.reject(new ClosedError('the reader was closed'))
    else if (nowMs - wish.withheldAtMs < LONGEST_WITHHELD_MS) this.wishes.push(wish)
    else wish.reject(new KafkaError(ErrorCode.THROTTLING_QUOTA_EXCEEDED, what, WITHHELD))
  }

  private give({ responses, throttleTimeMs }: FetchResponse, wishes: readonly Wish[]): void {
    const answers = new Map(
      responses.flatMap(({ topic, topicId, partitions }) =>
        partitions.map((data) => [`${topic === '' ? topicId : topic}/${data.partitionIndex}`, data] as const),
      ),
    )
    const isEmpty = [...answers.values()].every(({ records }) => (records?.length ?? 0) === 0)
    for (const [at, wish] of wishes.entries()) {
      const { topic, topicId, partition, leaderEpoch = -1 } = wish
      const what = `topic ${topic} partition ${partition}`
      const data = answers.get(`${topic}/${partition}`) ?? answers.get(`${topicId}/${partition}`)
      if (data === undefined && throttleTimeMs > 0) {
        this.askAgain(wish, what)
        continue
      }
      const code = (data?.errorCode ?? ErrorCode.UNKNOWN_SERVER_ERROR) as ErrorCode
      if (data === undefined || code !== ErrorCode.NONE) {
        this.refuse(
          wish,
          new KafkaError(code, what, data === undefined ? 'the broker omitted it from its response' : null),
        )
        continue
      }
      const { records, highWatermark, lastStableOffset, logStartOffset: logStart } = data
      const bytes = records ?? new Uint8Array()
      if (bytes.length === 0) this.quiet.set(nameOf(wish), wish.next)
      else if (this.quiet.get(nameOf(wish)) === wish.next) this.quiet.delete(nameOf(wish))
      wish.resolve({ bytes, wasFirst: at === 0 || isEmpty, highWatermark, lastStableOffset, logStart, leaderEpoch })
    }
  }
}

function maxBytesFor(wishes: readonly Wish[], nowMs: number): number {
  const sinceMs = wishes.reduce((first, { withheldAtMs }) => Math.min(first, withheldAtMs ?? nowMs), nowMs)
  return Math.max(MIN_BYTES, MAX_BYTES / 2 ** Math.floor((nowMs - sinceMs) / HALVED_AFTER_MS))
}

function nameOf({ topic, topicId, partition }: Wish): string {
  return `${topicId}/${topic}/${partition}`
}
