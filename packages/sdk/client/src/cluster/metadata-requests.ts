import { type Address, addressText, ErrorCode, ZERO_UUID } from '@millrace/base'
import { MetadataApi, type MetadataResponse } from '@millrace/protocol'
import { ConnectionError, KafkaError } from '../errors.ts'
import { before } from '../retry.ts'
import type { ClientTimer, ClientWorld } from '../world.ts'
import type { AnyRequest, Brokers, Reply } from './brokers.ts'
import type { ConnectionPool } from './connection-pool.ts'
import { PROMPT_MS } from './connection.ts'
import type { KnownTopics, MetadataTopic } from './known-topics.ts'

/** By topic name. */
export type TopicErrors = ReadonlyMap<string, KafkaError>

/** What the requests share with their cluster. */
export interface MetadataParts {
  readonly options: { readonly world: ClientWorld; readonly metadataMaxAgeMs: number }
  readonly pool: ConnectionPool
  readonly brokers: Brokers
  readonly topics: KnownTopics
  /** Aborted when the client is closed. */
  readonly signal: AbortSignal
}

type Metadata = Reply<MetadataResponse>

/** The subject of lookups without topics. No topic has this name. */
const BROKERS = ''

/** Sends Metadata requests, and decides which responses the client trusts. */
export class MetadataRequests {
  controllerId = -1
  private readonly parts: MetadataParts
  private clusterId: string | null = null
  /** Set once a broker has responded. */
  private looking: ClientTimer | null = null

  constructor(parts: MetadataParts) {
    this.parts = parts
  }

  /** Updates these topics and the brokers, and resolves with the errors of topics. With `creates` a cluster may create missing topics. */
  async update(names: readonly string[], { creates = false } = {}): Promise<TopicErrors> {
    const { brokers, topics } = this.parts
    const request = this.request(names, { creates })
    let reply = await brokers.lookUp(names.length > 0 ? names : [BROKERS], request, { orBootstrap: true })
    // A bootstrap address may belong to another cluster by now. The client follows it only when its own is gone.
    const other = reply
    if (other.response.clusterId !== this.clusterId && brokers.known.length > 0)
      reply = await brokers.ask(brokers.known, request).catch(() => other)
    this.learnBrokers(reply)
    this.lookAgain()
    const source = sourceOf(reply)
    const disputed = new Set(reply.response.topics.filter((topic) => topics.isDisputed(topic, source)))
    const others = reply.response.brokers.filter(({ nodeId }) => nodeId !== source)
    if (disputed.size === 0 || others.length === 0) return this.learnTopics(reply.response.topics, source)
    const errors = this.learnTopics(
      reply.response.topics.filter((topic) => !disputed.has(topic)),
      source,
    )
    return new Map([...errors, ...(await this.settle([...disputed].map(nameOf), others))])
  }

  /** All topics, as one broker knows them. */
  async allTopics(): Promise<readonly MetadataTopic[]> {
    const reply = await this.parts.brokers.askAny(this.request(null))
    this.learnBrokers(reply)
    if (this.looking === null) this.lookAgain()
    return reply.response.topics
  }

  close(): void {
    this.looking?.cancel()
  }

  /**
   * Has a second broker confirm that topics were deleted or recreated, preferably the one that was contradicted. Without its response nothing changes,
   * because consumers discard their positions in a recreated topic.
   */
  private async settle(names: readonly string[], others: MetadataResponse['brokers']): Promise<TopicErrors> {
    const { options, brokers, topics, signal } = this.parts
    const { world } = options
    const sources = new Set(names.map((name) => topics.sourceOf(name)))
    const judges = others.toSorted((a, b) => Number(sources.has(b.nodeId)) - Number(sources.has(a.nodeId)))
    // Other topics of the request wait meanwhile. A slow broker is queried again on its next turn.
    const limit = { world, signal, deadline: world.now() + PROMPT_MS, problem: 'no second broker responded' }
    const reply = await before(brokers.ask(judges, this.request(names)), limit).catch(() => null)
    if (reply === null) {
      for (const name of names) topics.keep(name)
      return new Map()
    }
    this.learnBrokers(reply)
    return this.learnTopics(reply.response.topics, sourceOf(reply))
  }

  /** Throws if the whole response is unusable. */
  private learnBrokers({ response }: Metadata): void {
    const { brokers, topics } = this.parts
    // The known brokers belong to another cluster now, so the client rebootstraps (KIP-1102).
    if (response.errorCode === ErrorCode.REBOOTSTRAP_REQUIRED) brokers.replace([])
    if (response.errorCode !== ErrorCode.NONE) throw new KafkaError(response.errorCode as ErrorCode, 'metadata')
    if (response.brokers.length === 0) throw new ConnectionError('the cluster has no running brokers yet')
    if (brokers.known.length > 0 && response.topics.some((topic) => topics.isOutdated(topic))) return
    brokers.replace(response.brokers)
    this.controllerId = response.controllerId
    this.clusterId = response.clusterId
  }

  private learnTopics(topics: readonly MetadataTopic[], source: number): TopicErrors {
    const errors = new Map<string, KafkaError>()
    for (const topic of topics) {
      const error = this.parts.topics.learn(topic, source)
      if (error !== null) errors.set(nameOf(topic), error)
    }
    return errors
  }

  /** Refreshes the broker list periodically, even while idle: otherwise all known brokers might be replaced meanwhile. */
  private lookAgain(): void {
    const { options, signal } = this.parts
    this.looking?.cancel()
    if (signal.aborted || options.metadataMaxAgeMs === Number.POSITIVE_INFINITY) return
    const look = (): void => void this.update([]).catch(() => this.lookAgain())
    this.looking = options.world.after(options.metadataMaxAgeMs, look).unref()
  }

  /** `names` null requests all topics. */
  private request(names: readonly string[] | null, { creates = false } = {}): AnyRequest<MetadataResponse> {
    const request = {
      topics: names?.map((name) => ({ name, topicId: ZERO_UUID })) ?? null,
      allowAutoTopicCreation: creates,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    }
    return {
      pool: this.parts.pool,
      mayBorrow: names !== null,
      send: (connection) => connection.send(MetadataApi, request, connection.promptMs),
    }
  }
}

function nameOf({ name }: MetadataTopic): string {
  return name ?? ''
}

/** The broker that has responded; -1 if it was reached at an address other than its own, such as that of a load balancer. */
function sourceOf({ response, from }: Metadata): number {
  const isAsked = (broker: Address): boolean => addressText(broker) === addressText(from)
  return response.brokers.find(isAsked)?.nodeId ?? -1
}
