import { type Address, ErrorCode, type Uuid, ZERO_UUID } from '@millrace/base'
import { MetadataApi, type MetadataRequest, type MetadataResponse } from '@millrace/protocol'
import type { Connections } from './connections.ts'
import type { WireDeps } from './wire.ts'

/** A client's cached metadata for one partition. */
export interface PartitionView {
  readonly topic: string
  /** The topic ID, or the zero UUID if the Metadata version has no topic IDs. */
  readonly topicId: Uuid
  readonly partition: number
  /** The leader's broker ID, or -1 if it is unknown. */
  leader: number
  /** The leader epoch, or -1 if the Metadata version has no leader epochs. */
  epoch: number
}

/** The minimum time between two Metadata requests, and the time after which metadata is refreshed anyway. */
const PAUSE_US = 100_000
const EVERY_US = 3_000_000
/** The first Metadata version in which null, rather than an empty list, requests all topics. */
const NULL_MEANS_ALL_SINCE = 1
const IDS_SINCE = 10
const EPOCHS_SINCE = 7
/** The prefix of internal topics, and of topics that only one client uses. Other clients ignore them. */
export const INTERNAL = '__'

/**
 * The error codes that still come with a valid leader. Metadata v0 returns REPLICA_NOT_AVAILABLE if any replica is
 * offline.
 */
const LED: ReadonlySet<number> = new Set([ErrorCode.NONE, ErrorCode.REPLICA_NOT_AVAILABLE])

/**
 * A client's cached cluster metadata. An update for a partition is ignored if its leader epoch is older than the cached
 * epoch.
 */
export class ClusterView {
  readonly partitions: PartitionView[] = []
  private readonly deps: WireDeps
  private readonly connections: Connections
  private readonly bootstrap: readonly Address[]
  private readonly updated: () => void
  private readonly byName = new Map<string, PartitionView[]>()
  private readonly brokers = new Map<number, Address>()
  private readonly namesById = new Map<Uuid, string>()
  private readonly idsByName = new Map<string, Uuid>()
  /** The lowest version of Metadata that has everything the client needs. */
  private minVersion = 0
  private inFlight = false
  private sentAtUs = Number.NEGATIVE_INFINITY
  private wanted = false

  constructor(deps: WireDeps, connections: Connections, bootstrap: readonly Address[], updated: () => void) {
    this.deps = deps
    this.connections = connections
    this.bootstrap = bootstrap
    this.updated = updated
  }

  find(topic: string, partition: number): PartitionView | null {
    return this.byName.get(topic)?.[partition] ?? null
  }

  partitionsOf(topic: string): readonly PartitionView[] {
    return this.byName.get(topic) ?? []
  }

  /** From now on, uses a Metadata version that includes topic IDs. */
  wantIds(): void {
    this.minVersion = Math.max(this.minVersion, IDS_SINCE)
  }

  /** From now on, uses a Metadata version that includes leader epochs, which also reveal stale metadata. */
  wantEpochs(): void {
    this.minVersion = Math.max(this.minVersion, EPOCHS_SINCE)
  }

  nameOf(topicId: Uuid): string | null {
    return this.namesById.get(topicId) ?? null
  }

  idOf(topic: string): Uuid | null {
    return this.idsByName.get(topic) ?? null
  }

  /** The IDs of the known brokers, in ascending order. */
  get brokerIds(): readonly number[] {
    return [...this.brokers.keys()].sort((a, b) => a - b)
  }

  /** The number of known brokers. */
  get brokersSeen(): number {
    return this.brokers.size
  }

  addressOf(broker: number): Address | null {
    return this.brokers.get(broker) ?? null
  }

  /** A random broker: mostly a known one, sometimes a bootstrap server. */
  anyAddress(): Address {
    const { draw } = this.deps
    const known = this.brokers.size > 0 && draw.chance(70) ? [...this.brokers.values()] : this.bootstrap
    return draw.pick(known)
  }

  /** Marks the metadata as stale, so that it is refreshed. */
  invalidate(): void {
    this.wanted = true
    this.refresh()
  }

  /** Sends a Metadata request if one is needed, as soon as there is a connection. */
  refresh(): void {
    const sinceUs = this.deps.schedule.nowUs - this.sentAtUs
    if (this.inFlight || sinceUs < (this.wanted ? PAUSE_US : EVERY_US)) return
    const connection = this.connections.to(this.anyAddress())
    if (connection === null) return
    this.inFlight = true
    this.wanted = false
    this.sentAtUs = this.deps.schedule.nowUs
    const version = connection.version(MetadataApi, this.minVersion)
    connection.request(MetadataApi, version, buildRequest(version), (response) => {
      this.inFlight = false
      if (response === null) this.wanted = true
      else this.update(response)
    })
  }

  private update(response: MetadataResponse): void {
    for (const { nodeId, host, port } of response.brokers) this.brokers.set(nodeId, { host, port })
    for (const { name, topicId, partitions } of response.topics) {
      if (name === null) continue
      if (topicId !== ZERO_UUID) this.updateId(name, topicId)
      for (const partition of partitions) this.updatePartition(name, topicId, partition)
    }
    this.updated()
  }

  /**
   * Records a topic's ID. A changed ID means that the topic was recreated. The cached partitions are then dropped,
   * because the new topic's leader epochs start over and would look stale.
   */
  private updateId(name: string, topicId: Uuid): void {
    const known = this.idsByName.get(name)
    if (known === topicId) return
    this.idsByName.set(name, topicId)
    this.namesById.set(topicId, name)
    if (known !== undefined) this.byName.delete(name)
  }

  private updatePartition(
    topic: string,
    topicId: Uuid,
    metadata: MetadataResponse['topics'][number]['partitions'][number],
  ): void {
    const { partitionIndex: partition, leaderEpoch: epoch, errorCode } = metadata
    const leader = LED.has(errorCode) ? metadata.leaderId : -1
    const known = this.byName.get(topic)
    if (known === undefined) this.byName.set(topic, [])
    const view = known?.[partition]
    if (view === undefined) {
      const fresh = { topic, topicId, partition, leader, epoch }
      ;(this.byName.get(topic) as PartitionView[])[partition] = fresh
      if (!topic.startsWith(INTERNAL)) this.partitions.push(fresh)
    } else if (epoch === -1 || epoch >= view.epoch) {
      view.leader = leader
      // Overwrite the epoch even with -1, so that a stale epoch is never sent to the new leader.
      view.epoch = epoch
    }
  }
}

/**
 * Builds a Metadata request for all topics. Auto-creation stays enabled because old versions cannot disable it. That is
 * harmless, since the request names no topic.
 */
function buildRequest(version: number): MetadataRequest {
  return {
    topics: version < NULL_MEANS_ALL_SINCE ? [] : null,
    allowAutoTopicCreation: true,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  }
}
