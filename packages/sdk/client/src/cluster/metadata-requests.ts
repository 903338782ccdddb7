import { type Address, formatAddress, ErrorCode, ZERO_UUID } from '@millrace/base'
import { MetadataApi, type MetadataResponse } from '@millrace/protocol'
import { ConnectionError, KafkaError } from '../errors.ts'
import { withDeadline } from '../retry.ts'
import type { ClientTimer, ClientWorld } from '../world.ts'
import type { AnyRequest, Brokers, Reply } from './brokers.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { PROMPT_MS } from './connection.ts'
import type { MetadataCache, MetadataTopic } from './metadata-cache.ts'

/** Metadata errors, by topic name. */
export type TopicErrors = ReadonlyMap<string, KafkaError>

/** The parts of `Cluster` that metadata requests need. */
export interface MetadataDeps {
  readonly options: { readonly world: ClientWorld; readonly metadataMaxAgeMs: number }
  readonly pool: ConnectionPool
  readonly brokers: Brokers
  readonly topics: MetadataCache
  /** Aborted when the client is closed. */
  readonly signal: AbortSignal
}

type Metadata = Reply<MetadataResponse>

/** Stands in for the topic name in a lookup that fetches only the broker list. No topic can have this name. */
const BROKERS = ''

/** Sends Metadata requests, and decides which responses the client trusts. */
export class MetadataRequests {
  controllerId = -1
  private readonly deps: MetadataDeps
  private clusterId: string | null = null
  /** The timer of the periodic refresh. It is set once a broker has responded. */
  private refreshTimer: ClientTimer | null = null

  constructor(deps: MetadataDeps) {
    this.deps = deps
  }

  /**
   * Fetches the broker list and the metadata of these topics, and resolves with the per-topic errors. `creates` allows
   * the cluster to auto-create missing topics.
   */
  async update(names: readonly string[], { creates = false } = {}): Promise<TopicErrors> {
    const { brokers, topics } = this.deps
    const request = this.request(names, { creates })
    let reply = await brokers.lookUp(names.length > 0 ? names : [BROKERS], request, { orBootstrap: true })
    // A bootstrap address may now belong to another cluster. Switch to that cluster only if no known broker responds.
    const other = reply
    if (other.response.clusterId !== this.clusterId && brokers.known.length > 0)
      reply = await brokers.sendInOrder(brokers.known, request).catch(() => other)
    this.applyBrokers(reply)
    this.scheduleRefresh()
    const source = respondingBroker(reply)
    const disputed = new Set(reply.response.topics.filter((topic) => topics.isDisputed(topic, source)))
    const others = reply.response.brokers.filter(({ nodeId }) => nodeId !== source)
    if (disputed.size === 0 || others.length === 0) return this.applyTopics(reply.response.topics, source)
    const errors = this.applyTopics(
      reply.response.topics.filter((topic) => !disputed.has(topic)),
      source,
    )
    return new Map([...errors, ...(await this.confirmChanges([...disputed].map(topicName), others))])
  }

  /** All topics, as one broker knows them. */
  async allTopics(): Promise<readonly MetadataTopic[]> {
    const reply = await this.deps.brokers.sendToAny(this.request(null))
    this.applyBrokers(reply)
    if (this.refreshTimer === null) this.scheduleRefresh()
    return reply.response.topics
  }

  close(): void {
    this.refreshTimer?.cancel()
  }

  /**
   * Asks a second broker to confirm that topics were deleted or recreated, preferably the broker that reported the old
   * state. The cache is changed only after this confirmation, because a false alarm would make consumers discard their
   * positions.
   */
  private async confirmChanges(names: readonly string[], others: MetadataResponse['brokers']): Promise<TopicErrors> {
    const { options, brokers, topics, signal } = this.deps
    const { world } = options
    const sources = new Set(names.map((name) => topics.sourceOf(name)))
    const judges = others.toSorted((a, b) => Number(sources.has(b.nodeId)) - Number(sources.has(a.nodeId)))
    // Keep the deadline short, because the other topics of this metadata update are waiting too. If the second broker
    // is too slow, a later refresh asks it again.
    const limit = { world, signal, deadline: world.now() + PROMPT_MS, problem: 'no second broker responded' }
    const reply = await withDeadline(brokers.sendInOrder(judges, this.request(names)), limit).catch(() => null)
    if (reply === null) {
      for (const name of names) topics.keep(name)
      return new Map()
    }
    this.applyBrokers(reply)
    return this.applyTopics(reply.response.topics, respondingBroker(reply))
  }

  /** Applies a response's broker list. Throws if the whole response is unusable. */
  private applyBrokers({ response }: Metadata): void {
    const { brokers, topics } = this.deps
    // The known brokers belong to another cluster now, so the client rebootstraps (KIP-1102).
    if (response.errorCode === ErrorCode.REBOOTSTRAP_REQUIRED) brokers.replace([])
    if (response.errorCode !== ErrorCode.NONE) throw new KafkaError(response.errorCode as ErrorCode, 'metadata')
    if (response.brokers.length === 0) throw new ConnectionError('the cluster has no running brokers yet')
    if (brokers.known.length > 0 && response.topics.some((topic) => topics.isOutdated(topic))) return
    brokers.replace(response.brokers)
    this.controllerId = response.controllerId
    this.clusterId = response.clusterId
  }

  private applyTopics(topics: readonly MetadataTopic[], source: number): TopicErrors {
    const errors = new Map<string, KafkaError>()
    for (const topic of topics) {
      const error = this.deps.topics.apply(topic, source)
      if (error !== null) errors.set(topicName(topic), error)
    }
    return errors
  }

  /**
   * Refreshes the broker list periodically, even while idle. Otherwise all known brokers could be replaced without the
   * client noticing.
   */
  private scheduleRefresh(): void {
    const { options, signal } = this.deps
    this.refreshTimer?.cancel()
    if (signal.aborted || options.metadataMaxAgeMs === Number.POSITIVE_INFINITY) return
    const refresh = (): void => void this.update([]).catch(() => this.scheduleRefresh())
    this.refreshTimer = options.world.after(options.metadataMaxAgeMs, refresh).unref()
  }

  /** Builds a Metadata request for these topics, or for all topics if `names` is null. */
  private request(names: readonly string[] | null, { creates = false } = {}): AnyRequest<MetadataResponse> {
    const request = {
      topics: names?.map((name) => ({ name, topicId: ZERO_UUID })) ?? null,
      allowAutoTopicCreation: creates,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    }
    return {
      pool: this.deps.pool,
      mayBorrow: names !== null,
      send: (connection) => connection.send(MetadataApi, request, connection.promptMs),
    }
  }
}

function topicName({ name }: MetadataTopic): string {
  return name ?? ''
}

/**
 * Returns the ID of the broker that sent this response. Returns -1 if the request did not go to a broker's advertised
 * address, but for example to a load balancer.
 */
function respondingBroker({ response, from }: Metadata): number {
  const isRequested = (broker: Address): boolean => formatAddress(broker) === formatAddress(from)
  return response.brokers.find(isRequested)?.nodeId ?? -1
}
