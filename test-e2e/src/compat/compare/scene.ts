import { setTimeout as sleep } from 'node:timers/promises'
import { ZERO_UUID } from '@millrace/base'
import { type Api, CreateTopicsApi, DeleteTopicsApi, DescribeGroupsApi, OffsetCommitApi } from '@millrace/protocol'
import { type AskOptions, Connections } from './connections.ts'
import { Labels } from './labels.ts'

/** A member of a classic group. The last one is static. */
export interface ClassicMember {
  readonly slot: number
  readonly instance: string | null
  id: string
  /** The id before the current one. */
  before: string
  generation: number
  /** It waits for a response, and sends no other request that waits. */
  isWaiting: boolean
}

/** A member of a group of the newer protocol. The last one is static. */
export interface ConsumerMember {
  readonly slot: number
  readonly instance: string | null
  readonly id: string
  epoch: number
  owned: { readonly topicId: string; readonly partitions: readonly number[] }[]
}

/** An identity that the transactional id has had. */
export interface Producer {
  readonly producerId: number
  readonly producerEpoch: number
  /** The next sequence number, by topic id and partition. */
  readonly sequences: Map<string, number>
}

export interface TopicIds {
  present: string
  /** The id of the topic that had the name before. */
  before: string
}

export const SLOTS = 4
/** The last one is never deleted. A commit for it keeps the group. */
const PARTITIONS = { t: 2, u: 1, kept: 1 } as const
export type TopicName = keyof typeof PARTITIONS
const TOPICS = Object.keys(PARTITIONS) as TopicName[]
const TOPIC_TIMEOUT_MS = 30_000

export interface SceneOptions {
  readonly ports: readonly number[]
  /** Begins the names of the sequence's group, topics and transactional id. */
  readonly prefix: string
  /** How long to wait for what a system does by itself. */
  readonly settleMs: number
}

/** What the clients of one sequence know about one system. */
export class Fixture {
  readonly group: string
  readonly transactionalId: string
  readonly labels: Labels
  readonly topics = new Map<TopicName, TopicIds>()
  readonly members: readonly ClassicMember[]
  readonly consumers: readonly ConsumerMember[]
  /** All identities that the transactional id has had, the newest last. */
  readonly producers: Producer[] = []
  /** Whether transactions of the transactional id are soon aborted if nobody ends them. */
  timesOutSoon = false
  /** The leader of the classic group, and the ids of all members, which it gets. */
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
    this.members = slots.map((one) => ({ ...one, id: '', before: '', generation: -1, isWaiting: false }))
    this.consumers = slots.map((one) => ({ ...one, id: memberIdOf(prefix, one.slot), epoch: 0, owned: [] }))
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

  /** The system may need a moment for what follows from the last response. */
  pause(): Promise<void> {
    return sleep(this.settleMs)
  }

  /** A request without side effects. The coordinator responds after it has read the earlier requests. */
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

  /** Whether all brokers know that this one leads the partition. */
  async isLed(topic: string, partition: number, leader: number): Promise<boolean> {
    const all = await Promise.all(this.ports.map((port) => this.connections.metadata(port, [topic])))
    return all.every(({ topics }) =>
      topics[0]?.partitions.some(({ partitionIndex, leaderId }) => partitionIndex === partition && leaderId === leader),
    )
  }

  private async commitKept(): Promise<void> {
    const partitions = [{ partitionIndex: 0, committedOffset: 1, committedLeaderEpoch: -1, committedMetadata: '' }]
    const nobody = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
    const topics = [{ name: this.nameOf('kept'), topicId: ZERO_UUID, partitions }]
    await this.ask(OffsetCommitApi, 9, { groupId: this.group, ...nobody, topics })
  }

  private async createTopics(names: readonly TopicName[]): Promise<void> {
    const wanted = { replicationFactor: -1, assignments: [], configs: [] }
    const topics = names.map((name) => ({ name: this.nameOf(name), numPartitions: PARTITIONS[name], ...wanted }))
    const request = { topics, timeoutMs: TOPIC_TIMEOUT_MS, validateOnly: false }
    const answer = await this.ask(CreateTopicsApi, 7, request, { to: { port: this.ports[0] as number } })
    for (const name of names) {
      const created = answer.topics.find((one) => one.name === this.nameOf(name))
      if (created?.errorCode !== 0) throw new Error(`topic ${name} was not created: error ${created?.errorCode}`)
      await this.everywhere(name, created.topicId)
      this.labels.name(created.topicId, name)
      this.topics.set(name, { present: created.topicId, before: this.topics.get(name)?.present ?? neverUsed(name) })
    }
    // Other parts of the brokers can learn of it a moment later.
    await this.pause()
  }

  private async deleteTopics(names: readonly TopicName[]): Promise<void> {
    const topics = names.map((name) => ({ name: this.nameOf(name), topicId: ZERO_UUID }))
    const request = { topics, topicNames: [], timeoutMs: TOPIC_TIMEOUT_MS }
    await this.ask(DeleteTopicsApi, 6, request, { to: { port: this.ports[0] as number } })
  }

  /** Waits until all brokers know that the topic has this id, or that it is deleted. */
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

/** Members of the newer protocol choose their ids, so both systems get the same ones. */
function memberIdOf(prefix: string, slot: number): string {
  return Buffer.from(`${slot}${prefix}`.padEnd(16, '-').slice(0, 16)).toString('base64url')
}
