import { ErrorCode, Fifo, isRetriable } from '@millrace/base'
import { type Cluster, type LookupLimit, UNKNOWN_TOPIC_TIMEOUT_MS } from '../cluster/cluster.ts'
import type { TopicMetadata } from '../cluster/metadata-cache.ts'
import { AbortError, InvalidPartitionError, sendError, TimeoutError } from '../errors.ts'
import { approximateBytes, ownRecord } from '../records/encoder.ts'
import type { ProducerRecord } from '../records/record.ts'
import { timeoutAfter, withDeadline } from '../retry.ts'
import { needing } from '../security/authorization-error.ts'
import { type ClientTimer, sleep } from '../world.ts'
import { type PendingRecord, RECORD_OVERHEAD_BYTES } from './batch.ts'
import type { Flushes } from './flushes.ts'
import type { ProducerSender } from './sender.ts'

/** What the intake needs from its producer. */
export interface IntakeDeps {
  readonly cluster: Cluster
  readonly sender: ProducerSender
  readonly flushes: Flushes
  readonly bufferBytes: number
  /** Aborted when the producer or its client is closed. */
  readonly signal: AbortSignal
  /** Whether the application has its own partitioner, which may hash something other than the key. */
  readonly hasCustomPartitioner: boolean
  readonly chooser: { choose(record: ProducerRecord, topic: TopicMetadata, now: number): number }
}

/** A record that cannot be added to a batch yet. */
interface WaitingRecord {
  readonly accepted: PendingRecord
  /**
   * Set while the key or value format is still loading something, such as a schema. Resolves with the encoded record or
   * an error. Null if the record is already encoded.
   */
  readonly encoding: Promise<ProducerRecord | Error> | null
  readonly bytes: number
  /** The topic's metadata when the record began to wait for buffer space. */
  readonly topic: TopicMetadata | null
}

/**
 * Puts records into the batches of their partitions, in the order of `send`. A record has to wait while its topic's
 * metadata is missing or stale, while its key or value format is loading (a schema, for example), or while the buffer
 * is full. Later records of the same topic wait behind it.
 */
export class ProducerIntake {
  private readonly deps: IntakeDeps
  /** Records that wait for the metadata of their topic or for their formats, by topic. */
  private readonly waitingForTopic = new Map<string, Fifo<WaitingRecord>>()
  /** Records that wait for free buffer space. */
  private readonly waitingForMemory = new Fifo<WaitingRecord>()
  /** The size of all waiting records. */
  private heldBytes = 0
  private draining: (() => void)[] = []
  /** The timer that expires records waiting for buffer space, or null if none are waiting. */
  private watching: ClientTimer | null = null

  constructor(deps: IntakeDeps) {
    this.deps = deps
  }

  /** The memory used by all records that are neither acknowledged nor failed yet. */
  get bufferedBytes(): number {
    return this.deps.sender.bufferedBytes + this.heldBytes
  }

  get heldRecords(): number {
    let count = this.waitingForMemory.length
    for (const { length } of this.waitingForTopic.values()) count += length
    return count
  }

  get isWritable(): boolean {
    return this.bufferedBytes < this.deps.bufferBytes
  }

  /** Resolves when the buffer has free space, or when the producer is closed. */
  drained(): Promise<void> {
    if (this.isWritable || this.deps.signal.aborted) return Promise.resolve()
    return new Promise((resolve) => this.draining.push(resolve))
  }

  /** Accepts a record. `encoding` is set if its formats must first load something, such as a schema. */
  add(accepted: PendingRecord, now: number, encoding: WaitingRecord['encoding'] = null): void {
    const { topic: name } = accepted.record
    const topic = this.usableMetadata(accepted.record, now)
    const isNext = topic !== null && this.waitingForMemory.length === 0 && !this.isWaitingFor(name)
    const isNew = topic !== null && (accepted.record.partition ?? 0) >= topic.partitions.length
    if (isNext && encoding === null && this.hasCapacity && !isNew) return this.appendToBatch(accepted, topic, now)
    const own = encoding === null ? { ...accepted, record: ownRecord(accepted.record, this.deps) } : accepted
    this.hold(own, isNew ? this.withPartition(own, encoding) : encoding, topic)
  }

  /** Adds waiting records to their batches while the buffer has space. */
  admit(): void {
    const now = this.deps.cluster.world.now()
    while (this.waitingForMemory.length > 0 && this.hasCapacity) {
      const { accepted, topic } = this.release(this.waitingForMemory)
      if (accepted.track?.ended === true) continue
      // If the topic is no longer cached, use the metadata that was saved with the record. A restarted broker may
      // briefly report the topic as unknown. If the topic really was deleted, the sender fails the batch.
      this.appendToBatch(
        accepted,
        this.deps.cluster.cachedTopic(accepted.record.topic) ?? (topic as TopicMetadata),
        now,
      )
      this.deps.flushes.end(accepted.epoch)
    }
    if (this.draining.length > 0 && this.isWritable) this.endDraining()
  }

  /** Fails a record, unless it may already have been written. In that case its real result is reported later. */
  withdraw(accepted: PendingRecord, error: Error): void {
    const { track, waiter, index } = accepted
    if (track === null || track.ended) return
    if (track.batch === null) this.refuse(accepted, error)
    else this.deps.sender.withdraw(track.topic, track.batch, { waiter, index, error })
  }

  /** Fails all waiting records. */
  abandon(error: () => Error): void {
    for (const waiting of [this.waitingForMemory, ...this.waitingForTopic.values()])
      while (waiting.length > 0) {
        const { accepted } = this.release(waiting)
        if (accepted.track?.ended !== true) this.refuse(accepted, error())
      }
    this.waitingForTopic.clear()
  }

  /** Called when the producer is closed, and no record is left. */
  close(): void {
    this.stopWatching()
    this.endDraining()
  }

  /**
   * Returns the cached metadata, or null if it must be refreshed first. Stale metadata is not used to choose a
   * partition by key, because an outdated partition count would map the key to a different partition than other
   * producers use.
   */
  private usableMetadata({ topic, partition, key = null }: ProducerRecord, now: number): TopicMetadata | null {
    const { cluster } = this.deps
    const known = cluster.cachedTopic(topic)
    if (known === null || now - known.fetchedAt < cluster.options.metadataMaxAgeMs) return known
    const needsCount = typeof partition !== 'number' && (key !== null || this.deps.hasCustomPartitioner)
    return needsCount ? null : known
  }

  /** Looks up an unknown partition, which may have been added since the last metadata request. */
  private withPartition(
    { record, deadline }: PendingRecord,
    encoding: WaitingRecord['encoding'],
  ): Promise<ProducerRecord | Error> {
    return this.deps.cluster.topicWith(record.partition ?? 0, record.topic, this.lookupLimit(deadline)).then(
      () => encoding ?? record,
      (error: Error) => needing('write', error),
    )
  }

  /**
   * Returns the time limit for a metadata lookup. The lookup may run until the record's deadline, but always gets
   * enough time to find out that a topic does not exist.
   */
  private lookupLimit(deadline: number): LookupLimit {
    const { cluster, signal } = this.deps
    const timeoutMs = Math.max(Math.ceil(deadline - cluster.world.now()), 2 * UNKNOWN_TOPIC_TIMEOUT_MS)
    return { signal, timeoutMs, setting: 'deliveryTimeoutMs' }
  }

  private isWaitingFor(topic: string): boolean {
    return this.waitingForTopic.size > 0 && this.waitingForTopic.has(topic)
  }

  private endDraining(): void {
    for (const resolve of this.draining.splice(0)) resolve()
  }

  private get hasCapacity(): boolean {
    return this.deps.sender.bufferedBytes < this.deps.bufferBytes
  }

  private hold(accepted: PendingRecord, encoding: WaitingRecord['encoding'], known: TopicMetadata | null): void {
    this.deps.flushes.begin(accepted.epoch)
    const { topic } = accepted.record
    const waiting = this.waitingForTopic.get(topic)
    if (waiting !== undefined) return this.append(waiting, accepted, { encoding })
    if (encoding === null && known !== null) return this.append(this.waitingForMemory, accepted, { topic: known })
    const first = new Fifo<WaitingRecord>()
    this.append(first, accepted, { encoding })
    this.waitingForTopic.set(topic, first)
    void this.prepare(topic, first)
    this.deps.sender.prefetchId()
  }

  private append(
    waiting: Fifo<WaitingRecord>,
    accepted: PendingRecord,
    { encoding = null, topic = null }: Partial<Pick<WaitingRecord, 'encoding' | 'topic'>>,
  ): void {
    const { key, value } = accepted.record
    const bytes = RECORD_OVERHEAD_BYTES + approximateBytes(key) + approximateBytes(value)
    this.heldBytes += bytes
    waiting.push({ accepted, encoding, bytes, topic })
    if (waiting === this.waitingForMemory) this.watch()
  }

  /** Removes the first record of a list. */
  private release(waiting: Fifo<WaitingRecord>): WaitingRecord {
    const held = waiting.shift() as WaitingRecord
    this.heldBytes -= held.bytes
    return held
  }

  /**
   * Waits until the records of a topic can be added to their batches. Never rejects: an error is passed to the records.
   */
  private async prepare(name: string, waiting: Fifo<WaitingRecord>): Promise<void> {
    const topic = await this.lookUp(name, waiting)
    if (topic === null) return
    const failure = topic instanceof Error ? topic : null
    while (waiting.length > 0) {
      const { accepted, encoding } = waiting.first as WaitingRecord
      let record: ProducerRecord | Error = failure ?? accepted.record
      if (failure === null && encoding !== null && accepted.track?.ended !== true) {
        // Admit the earlier records now, so that they do not wait for this record's formats to load.
        this.admit()
        record = await inTime(accepted, encoding, this.deps)
        // Stop if `abandon` removed the record during the wait.
        if (waiting.length === 0) return
      }
      this.release(waiting)
      if (accepted.track?.ended === true) continue
      if (record instanceof Error) this.refuse(accepted, record)
      else this.append(this.waitingForMemory, { ...accepted, record }, { topic: topic as TopicMetadata })
    }
    // After `abandon`, the topic may have a new waiting list, which must not be deleted.
    if (this.waitingForTopic.get(name) === waiting) this.waitingForTopic.delete(name)
    this.admit()
    // Sort by deadline, because these records may have been queued behind newer records of other topics.
    this.waitingForMemory.sort((a, b) => a.accepted.deadline - b.accepted.deadline)
    this.stopWatching()
    this.watch()
  }

  /**
   * Sets a timer that fails records whose delivery timeout expires while they wait for buffer space. The buffer can
   * stay full for a long time if a broker does not respond.
   */
  private watch(): void {
    const first = this.waitingForMemory.first?.accepted
    if (first === undefined || this.watching !== null) return
    const expire = (): void => {
      this.watching = null
      this.expire(
        this.waitingForMemory,
        ({ topic }) => new TimeoutError(`topic ${topic}: the buffer was full for deliveryTimeoutMs`),
      )
      this.watch()
    }
    const { world } = this.deps.cluster
    this.watching = world.after(Math.max(0, first.deadline - world.now()), expire).unref()
  }

  private stopWatching(): void {
    this.watching?.cancel()
    this.watching = null
  }

  /** Fails the expired records at the head of a list. */
  private expire(waiting: Fifo<WaitingRecord>, timeout: (record: ProducerRecord) => TimeoutError): void {
    while ((waiting.first?.accepted.deadline ?? Number.POSITIVE_INFINITY) <= this.deps.cluster.world.now()) {
      const { accepted } = this.release(waiting)
      if (accepted.track?.ended !== true) this.refuse(accepted, timeout(accepted.record))
    }
    // The expired records have freed buffer space, for which the application may be waiting.
    this.admit()
  }

  /**
   * Resolves with the topic's metadata, or with an error that applies to all of the topic's waiting records. Records
   * whose delivery timeout expires during the lookup are failed. If no records are left, resolves with null.
   */
  private async lookUp(name: string, waiting: Fifo<WaitingRecord>): Promise<TopicMetadata | Error | null> {
    const { cluster, signal } = this.deps
    const { world } = cluster
    const problem = `topic ${name}: no broker returned its metadata within deliveryTimeoutMs`
    let cause: Error | null = null
    const lookup = this.requestMetadata(name, waiting, (error) => (cause = error))
    for (let first = waiting.first; first !== undefined; first = waiting.first) {
      // `lookup` never rejects, because it returns errors as values. A rejection here therefore means that the record's
      // deadline has passed or the producer is closed.
      const found = await withDeadline(lookup, { world, deadline: first.accepted.deadline, signal, problem }).catch(
        (error: Error) => (signal.aborted ? error : null),
      )
      if (found !== null) return found
      this.expire(waiting, () => timeoutAfter(problem, cause))
    }
    if (this.waitingForTopic.get(name) === waiting) this.waitingForTopic.delete(name)
    return null
  }

  /**
   * Retries the metadata request while any record waits, so that in an outage each record fails at its own delivery
   * timeout, just like a batched record.
   */
  private async requestMetadata(
    name: string,
    waiting: Fifo<WaitingRecord>,
    failed: (cause: Error) => void,
  ): Promise<TopicMetadata | Error | null> {
    const { cluster, signal } = this.deps
    for (let first = waiting.first; first !== undefined; first = waiting.first) {
      // Limit each lookup to the client's retry timeout. A failing lookup then returns its error early enough to be
      // reported as the cause when records time out.
      const limit = this.lookupLimit(
        Math.min(first.accepted.deadline, cluster.world.now() + cluster.options.retryTimeoutMs),
      )
      const found = await cluster.topic(name, limit).catch((error: Error) => needing('write', error))
      if (!(found instanceof Error) || !isRetriable(found)) return found
      failed(found.cause instanceof Error ? found.cause : found)
      await sleep(cluster.world, cluster.options.retryBackoffMs, signal)
    }
    return null
  }

  private refuse(accepted: PendingRecord, error: Error): void {
    this.fail(accepted, error)
    this.deps.flushes.end(accepted.epoch)
  }

  private fail({ waiter, index, track }: PendingRecord, error: Error): void {
    if (track !== null) track.ended = true
    if (!(error instanceof AbortError)) this.deps.cluster.options.telemetry.counts.produceErrors++
    waiter.failed(index, sendError(error, false))
  }

  private appendToBatch(accepted: PendingRecord, topic: TopicMetadata, now: number): void {
    const { record } = accepted
    const count = topic.partitions.length
    let partition: number
    try {
      partition = record.partition ?? this.deps.chooser.choose(record, topic, now)
    } catch (error) {
      return this.fail(accepted, error as Error)
    }
    if (!Number.isInteger(partition) || partition < 0 || partition >= count)
      return this.fail(
        accepted,
        new InvalidPartitionError(
          ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
          `partition ${partition} of topic ${record.topic}`,
          `it has partitions 0 to ${count - 1}`,
        ),
      )
    this.deps.sender.add(record.topic, partition, accepted, now)
  }
}

/**
 * Waits for a record to be encoded. Resolves with an error instead if the delivery timeout expires or the producer is
 * closed first.
 */
function inTime(
  { record, deadline }: PendingRecord,
  encoding: Promise<ProducerRecord | Error>,
  { cluster: { world }, signal }: IntakeDeps,
): Promise<ProducerRecord | Error> {
  const problem = `topic ${record.topic}: the metadata of its partition did not arrive, or a format could not prepare the record within deliveryTimeoutMs`
  return withDeadline(encoding, { world, deadline, signal, problem }).catch((error: Error) => error)
}
