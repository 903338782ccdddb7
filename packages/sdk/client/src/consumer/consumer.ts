import { MillraceError } from '@millrace/base'
import { closeOnAbort, closingSignal } from '../closing.ts'
import { type Cluster, requireCluster } from '../cluster/cluster.ts'
import { ConnectionPool } from '../cluster/connection-pool.ts'
import { START_POSITION, type StartPosition } from '../cluster/list-offsets.ts'
import { type Health, HealthMonitor, type HealthSample } from '../health/monitor.ts'
import { check } from '../options.ts'
import { RecordDecoder } from '../records/decoder.ts'
import type { ConsumedRecord } from '../records/record.ts'
import { PARTITION } from '../records/topic-partition.ts'
import { rethrowNeeding } from '../security/authorization-error.ts'
import { type ConsumerOptions, type ConsumerSettings, consumerSettings } from './options.ts'
import { FetchLoop } from './fetch-loop.ts'
import { samplePartitions } from './partition-health.ts'
import { RecordLoop } from './record-loop.ts'
import { startPositions } from './start-positions.ts'

/** The offset after the last record that the consumer returned. */
export interface ConsumerPosition {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

/**
 * Reads assigned partitions, without a consumer group. It can be iterated once: `for await (const record of consumer)`.
 * Each record of a partition is returned once, in offset order. The next records are prefetched while the current ones
 * are processed. The consumer continues when leaders change and brokers restart. The iteration rejects with
 * `KafkaError` or `TimeoutError`, and with `ProtocolError` for corrupt batches.
 */
export class Consumer<K = Uint8Array, V = Uint8Array> implements AsyncIterable<ConsumedRecord<K, V>> {
  private readonly cluster: Cluster
  private readonly settings: ConsumerSettings
  private readonly pool: ConnectionPool
  private readonly closing = new AbortController()
  private readonly signal: AbortSignal
  private readonly fetchLoop: FetchLoop
  private readonly loop: RecordLoop<K, V>
  private readonly monitor: HealthMonitor
  private starting: Promise<void> | null = null
  private hasStarted = false
  private isIterated = false
  private failure: { readonly error: unknown } | null = null

  constructor(cluster: Cluster, options: ConsumerOptions<K, V>, whenClosed: () => void = () => undefined) {
    requireCluster(cluster, 'client.consumer({ assign })')
    this.cluster = cluster
    this.settings = consumerSettings(options, cluster.options.retryTimeoutMs)
    const pool = new ConnectionPool(cluster.options)
    const signal = closingSignal(this.closing, cluster.signal)
    const decoder = new RecordDecoder(options, cluster.retryPolicy(signal))
    const fail = (error: unknown): void => this.fail(error)
    const fetchLoop = new FetchLoop({ cluster, pool, decoder, signal, fail, group: null }, this.settings)
    const isAtEnd = (): boolean => this.isAtEnd()
    const close = async (): Promise<void> => {
      this.close()
      if (this.failure !== null) throw this.failure.error
    }
    this.pool = pool
    this.signal = signal
    this.fetchLoop = fetchLoop
    this.loop = new RecordLoop({ fetchLoop, decoder, counts: { recordsHandled: 0 }, isAtEnd, close })
    const name = `consumer of ${[...new Set(options.assign.map(({ topic }) => topic))].join(', ')}`
    this.monitor = new HealthMonitor(cluster, {
      name,
      stallTimeoutMs: options.stallTimeoutMs,
      sample: () => this.sample(),
    })
    const forgetSignal = closeOnAbort(options.signal, () => this.close())
    const stopped = (): void => {
      if (this.loop.current !== null) fetchLoop.markHandled(this.loop.current)
      this.monitor.close()
      pool.close()
      fetchLoop.close()
      forgetSignal()
      whenClosed()
    }
    signal.addEventListener('abort', stopped, { once: true })
  }

  /**
   * The next offset to read in each assigned partition, past any gaps and control records. The list is empty until the
   * first record is requested. A partition is omitted while its start offset is unknown, for example because the
   * partition has no leader.
   */
  get position(): readonly ConsumerPosition[] {
    const { current } = this.loop
    return this.fetchLoop.owned.flatMap(({ topic, partition, cursor }) => {
      const offset = current?.cursor === cursor ? current.entry.next : cursor.knownOffset
      return offset === null ? [] : [{ topic, partition, offset }]
    })
  }

  [Symbol.asyncIterator](): AsyncIterator<ConsumedRecord<K, V>, undefined> {
    this.iterateOnce()
    return this.loop.records()
  }

  /**
   * Iterates over batches of records, each from one partition. This is a faster alternative to iterating the consumer
   * record by record. With `includeEmpty`, an empty batch is yielded when `position` has only advanced past transaction
   * markers or aborted records.
   */
  batches({ includeEmpty = false }: { readonly includeEmpty?: boolean } = {}): AsyncIterable<
    readonly ConsumedRecord<K, V>[]
  > {
    return {
      [Symbol.asyncIterator]: () => {
        this.iterateOnce()
        return this.loop.batches({ includeEmpty })
      },
    }
  }

  /**
   * Seeks to another position. Fetched records that were not returned yet are discarded. Resolves with the new offset.
   * With `until: 'end'` the end does not change. Rejects with `KafkaError` if the partition is not assigned.
   */
  async seek(
    topicPartition: { readonly topic: string; readonly partition: number },
    to: StartPosition,
  ): Promise<number> {
    check('consumer.seek', PARTITION, topicPartition)
    check('consumer.seek', START_POSITION, to)
    if (!this.hasStarted) await this.start()
    return this.fetchLoop.seek(topicPartition, to)
  }

  /** Returns the readiness and liveness of this consumer, without waiting for a broker. */
  health(): Health {
    return this.monitor.health()
  }

  /** Stops the iteration and closes the consumer's connections. `position` can still be read. */
  close(): void {
    this.closing.abort()
  }

  private sample(): HealthSample {
    const { failure, fetchLoop, cluster } = this
    const notReady = this.hasStarted ? null : this.isIterated ? 'looking up the start offsets' : 'not started'
    return { failure, notReady, ...samplePartitions(fetchLoop.owned, cluster.world.now()) }
  }

  private iterateOnce(): void {
    if (this.isIterated)
      throw new MillraceError('REQUEST_REFUSED', 'A consumer can be iterated only once.', {
        fix: 'Create another consumer that starts at the offsets in `position`.',
      })
    this.isIterated = true
  }

  private isAtEnd(): boolean {
    if (!this.hasStarted) this.start().catch((error: unknown) => this.fail(error))
    return this.hasStarted && this.fetchLoop.owned.every(({ isAtEnd }) => isAtEnd)
  }

  private start(): Promise<void> {
    this.starting ??= this.begin()
    return this.starting
  }

  private async begin(): Promise<void> {
    const { cluster, pool, signal, fetchLoop } = this
    const { assign, until, committedOnly, onOutOfRange } = this.settings
    const options = { pool, signal, committedOnly, onOutOfRange, untilEnd: until === 'end' }
    const starts = await startPositions(cluster, assign, options).catch(rethrowNeeding('read'))
    for (const { topicPartition, range } of starts) fetchLoop.add(topicPartition, range)
    this.hasStarted = true
    fetchLoop.responded()
  }

  private fail(error: unknown): void {
    if (!this.signal.aborted) this.failure = { error }
    this.close()
  }
}
