import { NODE_USER, ErrorCode, type Uuid } from '@millrace/base'
import type { BrokerContext } from '@millrace/broker'
import { FetchApi, JoinGroupApi, ProduceApi, ShareFetchApi, SyncGroupApi } from '@millrace/protocol'
import { batchBytes, recordCount } from '@millrace/records'
import type { Exchange } from '../connections/exchange.ts'
import type { FetchPartition } from '../fetch/fetch-partition.ts'
import type { ProducePartition } from '../produce/produce-partition.ts'
import { BEFORE_AUTHENTICATION } from '../quotas/client-quotas.ts'
import { ClientTable } from './client-table.ts'
import { type ClientTopic, ClientTopics } from './client-topics.ts'
import { type ClientTraffic, type RequestKind, TrafficCounts } from './counts.ts'
import { Latencies } from './latencies.ts'
import { MissingTopics } from './missing-topics.ts'
import { Rejections } from './rejections.ts'

/** What a share fetch has acquired in one partition. */
interface Delivery {
  readonly topicId: Uuid
  readonly bytes: number
  readonly records: number
}

/**
 * Counts the traffic and request times of each client and each topic, across all listeners. Topics are keyed by id, so
 * that a recreated topic starts from zero.
 */
export class Traffic {
  readonly missingTopics: MissingTopics
  readonly latencies: Latencies
  readonly rejections: Rejections
  private readonly broker: BrokerContext
  private readonly byTopic = new Map<Uuid, TrafficCounts>()
  private readonly table = new ClientTable()
  private readonly pairs = new ClientTopics()

  constructor(broker: BrokerContext) {
    this.broker = broker
    this.latencies = new Latencies(broker)
    this.rejections = new Rejections(broker.world)
    this.missingTopics = new MissingTopics(broker.world.clock, (topic) => broker.image.topicByName(topic) !== null)
  }

  /** Records a metadata request for a topic that does not exist and will not be created. */
  missed(exchange: Exchange, topic: string): void {
    const { user, clientId } = this.clientTraffic(exchange)
    this.missingTopics.requested({ topic, user, clientId })
  }

  /** Records a finished request, including an acks=0 produce request, which has no response. */
  responded(exchange: Exchange): void {
    const { key } = exchange.api
    const { nowUs } = this
    this.latencies.record(exchange, nowUs)
    if (BEFORE_AUTHENTICATION.has(key)) return
    const client = this.clientTraffic(exchange)
    const kind = requestKind(key)
    const us = nowUs - exchange.startUs
    const times = client[kind]
    times.count++
    times.us += us
    if (exchange.throttleTimeMs > 0) client.throttled(exchange.throttleTimeMs, nowUs)
    client.activity++
    if (kind !== 'rebalance') this.latencies.logIfSlow(exchange, client, us)
  }

  /** Records a rejected batch of a produce request. */
  rejected(exchange: Exchange, partition: ProducePartition): void {
    exchange.error ||= partition.error
    this.rejections.add(this.clientTraffic(exchange), partition, exchange.connection.remote)
  }

  /** Records a produce request once all its batches have been written or rejected. */
  produced(exchange: Exchange, partitions: readonly ProducePartition[]): void {
    const us = this.nowUs - exchange.startUs
    const client = this.clientTraffic(exchange)
    let topicId: Uuid | null = null
    let topic: TrafficCounts | null = null
    for (const { error, writtenTo, writtenBytes: bytes, writtenRecords: records } of partitions) {
      if (error !== ErrorCode.NONE || writtenTo === null) continue
      if (topic === null || writtenTo !== topicId) {
        topicId = writtenTo
        topic = this.topicCounts(writtenTo)
        topic.produce.count++
        topic.produce.us += us
      }
      topic.bytesIn += bytes
      topic.recordsIn += records
      client.bytesIn += bytes
      client.recordsIn += records
      this.pairs.find(client, writtenTo).bytesIn += bytes
    }
  }

  /** Counts the records that a fetch response sends to the client. */
  fetched(exchange: Exchange, partitions: readonly FetchPartition[]): void {
    let client: ClientTraffic | null = null
    let topicId: Uuid | null = null
    let topic: TrafficCounts | null = null
    for (const { replica, bytes, parts, error, isFromFile } of partitions) {
      exchange.error ||= error
      if (replica === null || bytes === 0) continue
      client ??= this.clientTraffic(exchange)
      if (topic === null || replica.topicId !== topicId) {
        topicId = replica.topicId
        exchange.topic ??= replica.topic
        topic = this.topicCounts(topicId)
        topic.fetch.count++
        topic.fetch.us += this.nowUs - exchange.startUs
      }
      const records = countRecords(parts)
      const pair = this.pairs.find(client, replica.topicId)
      pair.bytesOut += bytes
      if (isFromFile) pair.fileBytesOut += bytes
      topic.bytesOut += bytes
      topic.recordsOut += records
      client.bytesOut += bytes
      client.recordsOut += records
    }
  }

  /**
   * Counts a delivery to a share group member. The byte count covers the whole batches that were sent, whereas the
   * record count covers only the records that the member acquired.
   */
  delivered(exchange: Exchange, deliveries: readonly Delivery[]): void {
    const client = this.clientTraffic(exchange)
    const topics = new Set<TrafficCounts>()
    for (const { topicId, bytes, records } of deliveries) {
      const topic = this.topicCounts(topicId)
      topics.add(topic)
      exchange.topic ??= this.broker.image.topics.get(topicId)?.name ?? null
      this.pairs.find(client, topicId).bytesOut += bytes
      topic.bytesOut += bytes
      topic.recordsOut += records
      client.bytesOut += bytes
      client.recordsOut += records
    }
    for (const { fetch } of topics) {
      fetch.count++
      fetch.us += this.nowUs - exchange.startUs
    }
  }

  /** Yields the name and counters of each existing topic that has had traffic since the node started. */
  *topics(): Iterable<readonly [name: string, counts: TrafficCounts]> {
    for (const [id, counts] of this.byTopic) {
      const topic = this.broker.image.topics.get(id)
      if (topic !== undefined) yield [topic.name, counts]
    }
  }

  /** Yields the busiest client-topic pairs with their topic names, skipping deleted topics. */
  *clientTopics(): Iterable<readonly [topic: string, counts: ClientTopic]> {
    for (const pair of this.pairs.all()) {
      const topic = this.broker.image.topics.get(pair.topicId)
      if (topic !== undefined) yield [topic.name, pair]
    }
  }

  clients(): Iterable<ClientTraffic> {
    return this.table.all()
  }

  /** Drops the counters of deleted topics. Call it periodically. */
  removeDeleted(): void {
    const { topics } = this.broker.image
    for (const id of this.byTopic.keys()) if (!topics.has(id)) this.byTopic.delete(id)
    this.pairs.retain(this.pairs.all().filter(({ topicId }) => topics.has(topicId)))
    this.latencies.removeDeleted()
  }

  private topicCounts(id: Uuid): TrafficCounts {
    let counts = this.byTopic.get(id)
    if (counts === undefined) this.byTopic.set(id, (counts = new TrafficCounts()))
    return counts
  }

  /** Returns the client's counters. They are cached on the connection, so most requests need no lookup. */
  private clientTraffic({ connection, clientId }: Exchange): ClientTraffic {
    const name = connection.isFromNode ? NODE_USER : connection.caller.principal.name
    const id = clientId ?? ''
    const { traffic } = connection
    if (traffic !== null && traffic.clientId === id && traffic.user === name && !traffic.isMerged) return traffic
    return (connection.traffic = this.table.find(name, id))
  }

  private get nowUs(): number {
    return this.broker.world.clock.monotonicUs()
  }
}

function requestKind(apiKey: number): RequestKind {
  if (apiKey === ProduceApi.key) return 'produce'
  if (apiKey === FetchApi.key || apiKey === ShareFetchApi.key) return 'fetch'
  return apiKey === JoinGroupApi.key || apiKey === SyncGroupApi.key ? 'rebalance' : 'other'
}

function countRecords(parts: readonly Uint8Array[]): number {
  let records = 0
  for (const part of parts)
    for (let at = 0; at < part.length; at += batchBytes(part, at)) records += recordCount(part, at)
  return records
}
