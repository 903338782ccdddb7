import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '@millrace/base'
import { type Api, CreateTopicsApi, DeleteTopicsApi, DescribeGroupsApi, OffsetCommitApi } from '@millrace/protocol'
import { commitRequest } from '../../harness/cluster/clients/wire.ts'
import { type AskOptions, Connections } from './connections.ts'
import { Labels } from './labels.ts'

/** A member of a classic group. Members are numbered by `slot`, and the last one is static. */
export interface ClassicMember {
  readonly slot: number
  readonly instance: string | null
  id: string
  /** The member's previous ID. */
  before: string
  generation: number
  /**
   * Whether the member is waiting for the response to a blocking request. A member has at most one such request
   * pending.
   */
  isWaiting: boolean
}

/** A member of a KIP-848 group. Members are numbered by `slot`, and the last one is static. */
export interface ConsumerMember {
  readonly slot: number
  readonly instance: string | null
  readonly id: string
  epoch: number
  owned: { readonly topicId: string; readonly partitions: readonly number[] }[]
}

/** A producer ID and epoch that the transactional ID has had. */
export interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
  /** The next sequence number, by topic id and partition. */
  readonly sequences: Map<string, number>
}

export interface TopicIds {
  present: string
  /** The ID of the previous topic with this name. */
  before: string
}

export const SLOTS = 4
/**
 * The partition count of each topic. `kept` is never deleted, so that an offset committed for it keeps the group alive.
 */
const PARTITIONS = { t: 2, u: 1, kept: 1 } as const
export type TopicName = keyof typeof PARTITIONS
const TOPICS = Object.keys(PARTITIONS) as TopicName[]
const TOPIC_TIMEOUT_MS = 30_000

export interface SceneOptions {
  readonly ports: readonly number[]
  /** The prefix for the names of the sequence's group, topics and transactional ID. */
  readonly prefix: string
  /** How long to wait for a system's background work. */
  readonly settleMs: number
}

/** The client-side state of one request sequence on one system. */
export class Fixture {
  readonly group: string
  readonly transactionalId: string
  readonly labels: Labels
  readonly topics = new Map<TopicName, TopicIds>()
  readonly members: readonly ClassicMember[]
  readonly consumers: readonly ConsumerMember[]
  /** Every producer ID and epoch that the transactional ID has had, oldest first. */
  readonly producers: Producer[] = []
  /** Whether the transactional ID currently has a short transaction timeout. */
  timesOutSoon = false
  /** The classic group's leader, and the member IDs from its JoinGroup response. */
  leader = ''
  joined: readonly string[] = []
  protocol = 'range'
  readonly ports: readonly number[]
  private readonly prefix: string
  private readonly settleMs: number
  private readonly connections: Connections

  constructor({ ports, prefix, settleMs }: SceneOptions) {
    this.ports = ports
    this.prefix = prefix
    this.settleMs = settleMs
    this.connections = new Connections(ports)
    this.labels = new Labels(prefix)
    this.group = groupName(prefix)
    this.transactionalId = transactionalIdName(prefix)
    const slots = Array.from({ length: SLOTS }, (_, slot) => ({ slot, instance: slot === SLOTS - 1 ? 'static' : null }))
    this.members = slots.map((base) => ({ ...base, id: '', before: '', generation: -1, isWaiting: false }))
    this.consumers = slots.map((base) => ({ ...base, id: memberIdOf(prefix, base.slot), epoch: 0, owned: [] }))
    for (const { id, slot } of this.consumers) this.labels.name(id, `c${slot}`)
  }

  async begin(): Promise<void> {
    await this.createTopics(TOPICS)
    await this.commitKept()
  }

  async end(): Promise<void> {
    await this.deleteTopics(TOPICS)
    await this.connections.close()
  }

  ask<Q, R>(api: Api<Q, R>, version: number, request: Q, options?: AskOptions): Promise<R> {
    return this.connections.ask(api, version, request, options ?? { to: { group: this.group } })
  }

  /** Gives the system time to finish the asynchronous effects of the last request. */
  pause(): Promise<void> {
    return sleep(this.settleMs)
  }

  /** Sends a read-only request as a barrier: the coordinator responds after it has read the earlier requests. */
  async askForState(): Promise<void> {
    await this.ask(DescribeGroupsApi, 5, { groups: [this.group], includeAuthorizedOperations: false })
  }

  nameOf(topic: string): string {
    return `${this.prefix}${topic}`
  }

  async replaceTopic(name: TopicName): Promise<void> {
    await this.deleteTopics([name])
    await this.everywhere(name, null)
    await this.createTopics([name])
  }

  async replicasOf(topic: string, partition: number): Promise<readonly number[]> {
    const { topics } = await this.connections.metadata(this.ports[0] as number, [topic])
    return topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.replicaNodes ?? []
  }

  /** Whether all brokers report `leader` as the partition's leader. */
  async isLed(topic: string, partition: number, leader: number): Promise<boolean> {
    const all = await Promise.all(this.ports.map((port) => this.connections.metadata(port, [topic])))
    return all.every(({ topics }) =>
      topics[0]?.partitions.some(({ partitionIndex, leaderId }) => partitionIndex === partition && leaderId === leader),
    )
  }

  private async commitKept(): Promise<void> {
    await this.ask(OffsetCommitApi, 9, commitRequest(this.group, this.nameOf('kept'), { offset: 1 }))
  }

  private async createTopics(names: readonly TopicName[]): Promise<void> {
    const wanted = { replicationFactor: -1, assignments: [], configs: [] }
    const topics = names.map((name) => ({ name: this.nameOf(name), numPartitions: PARTITIONS[name], ...wanted }))
    const request = { topics, timeoutMs: TOPIC_TIMEOUT_MS, validateOnly: false }
    const answer = await this.ask(CreateTopicsApi, 7, request, { to: { port: this.ports[0] as number } })
    for (const name of names) {
      const created = answer.topics.find((result) => result.name === this.nameOf(name))
      if (created?.errorCode !== 0) throw new Error(`topic ${name} was not created: error ${created?.errorCode}`)
      await this.everywhere(name, created.topicId)
      this.labels.name(created.topicId, name)
      this.topics.set(name, { present: created.topicId, before: this.topics.get(name)?.present ?? neverUsed(name) })
    }
    // Other broker components may learn of the change a moment later.
    await this.pause()
  }

  private async deleteTopics(names: readonly TopicName[]): Promise<void> {
    const topics = names.map((name) => ({ name: this.nameOf(name), topicId: ZERO_UUID }))
    const request = { topics, topicNames: [], timeoutMs: TOPIC_TIMEOUT_MS }
    await this.ask(DeleteTopicsApi, 6, request, { to: { port: this.ports[0] as number } })
  }

  /**
   * Waits until every broker reports the topic with this ID or, if `topicId` is null, reports that the topic is gone.
   */
  private async everywhere(name: TopicName, topicId: string | null): Promise<void> {
    const deadline = Date.now() + TOPIC_TIMEOUT_MS
    for (const port of this.ports)
      for (;;) {
        const topic = (await this.connections.metadata(port, [this.nameOf(name)])).topics[0]
        const isLed = topic?.errorCode === 0 && topic.partitions.every(({ leaderId }) => leaderId >= 0)
        if (topicId === null ? topic?.errorCode !== 0 : isLed && topic.topicId === topicId) break
        if (Date.now() > deadline) throw new Error(`the broker at port ${port} has not seen a change of topic ${name}`)
        await sleep(5)
      }
  }
}

/** An id that no topic has had. */
function neverUsed(name: string): string {
  return Buffer.from(name.padEnd(16, '-')).toString('base64url')
}

export function groupName(prefix: string): string {
  return `${prefix}g`
}

export function transactionalIdName(prefix: string): string {
  return `${prefix}x`
}

/** Returns a deterministic member ID. KIP-848 members choose their own IDs, so both systems can use the same ones. */
function memberIdOf(prefix: string, slot: number): string {
  return Buffer.from(`${slot}${prefix}`.padEnd(16, '-').slice(0, 16)).toString('base64url')
}
