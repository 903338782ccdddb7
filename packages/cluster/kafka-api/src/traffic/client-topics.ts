import { getOrInsert, LIMITS, type Uuid } from '@millrace/base'
import type { ClientTraffic } from './counts.ts'

/** The bytes that one client has written to one topic, and read from it. */
export class ClientTopic {
  readonly client: ClientTraffic
  readonly topicId: Uuid
  bytesIn = 0
  bytesOut = 0
  /** The part of `bytesOut` that came from files. */
  fileBytesOut = 0
  /** The amount that `age` has subtracted from `weight` so far. */
  private agedBytes = 0

  constructor(client: ClientTraffic, topicId: Uuid) {
    this.client = client
    this.topicId = topicId
  }

  /** The pair's total bytes, with older traffic weighted less. */
  get weight(): number {
    return this.bytesIn + this.bytesOut - this.agedBytes
  }

  age(): void {
    this.agedBytes += this.weight / 2
  }
}

/** Tracks the busiest client-topic pairs. An evicted pair starts from zero if it returns. */
export class ClientTopics {
  private readonly clients = new Map<ClientTraffic, Map<Uuid, ClientTopic>>()
  private size = 0

  find(client: ClientTraffic, topicId: Uuid): ClientTopic {
    return this.clients.get(client)?.get(topicId) ?? this.add(new ClientTopic(client, topicId))
  }

  /**
   * Returns the client-topic pairs, skipping clients that were merged into the aggregate of quiet clients. A merged
   * client that becomes active again gets a new entry, so it would otherwise be listed twice.
   */
  all(): ClientTopic[] {
    const pairs: ClientTopic[] = []
    for (const [client, topics] of this.clients) if (!client.isMerged) pairs.push(...topics.values())
    return pairs
  }

  /** Keeps only these pairs. */
  retain(pairs: readonly ClientTopic[]): void {
    this.clients.clear()
    this.size = 0
    for (const pair of pairs) this.add(pair)
  }

  private add(pair: ClientTopic): ClientTopic {
    if (this.size >= LIMITS.trafficClientTopics) this.dropQuietest()
    getOrInsert(this.clients, pair.client, () => new Map<Uuid, ClientTopic>()).set(pair.topicId, pair)
    this.size++
    return pair
  }

  private dropQuietest(): void {
    const pairs = this.all().sort((a, b) => b.weight - a.weight)
    for (const pair of pairs) pair.age()
    this.retain(pairs.slice(0, Math.floor(LIMITS.trafficClientTopics / 2)))
  }
}
