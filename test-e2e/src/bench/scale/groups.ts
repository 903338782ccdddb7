// Measures a group coordinator failover. The new coordinator runs production code to load the groups and serve the
// group members.
import { assert, ErrorCode, OFFSETS_TOPIC } from '@millrace/base'
import { MetadataDelta, type CoordinatedReplica, GroupCoordinator, type GroupCall } from '@millrace/broker'
import type { ClusterImage, TopicImage } from '@millrace/metadata'
import { testWorld } from '@millrace/sim-world'
import { brokerConfig } from '../../../../packages/cluster/broker/test/broker-config.ts'
import * as requests from '../../../../packages/cluster/groups/test/requests.ts'
import type * as Shapes from '../../../../packages/cluster/groups/test/shapes.ts'
import { Harness } from '../../../../packages/cluster/metadata/test/harness.ts'

export interface GroupsSize {
  readonly groups: number
  readonly members: number
  readonly brokers: number
  /** The number of uncompacted commits per member. The default is half an hour's worth, at one every 5 seconds. */
  readonly commits?: number
}

/** The results of a coordinator failover. All times are CPU times. */
export interface CoordinatorFailover {
  /** The time until the new coordinator is idle, including re-evaluating regex subscriptions. */
  readonly cpuMs: number
  readonly longestCallbackMs: number
  /**
   * The time from the new coordinator's election until every member has received a heartbeat response. Network and disk
   * time are excluded.
   */
  readonly heardAgainMs: number
  /** The number of members that moved to the new coordinator. The run throws if any member's generation has changed. */
  readonly heard: number
  readonly loadedBytes: number
  /** The time that the new coordinator spends when a topic without subscribers is created. */
  readonly newTopicMs: number
}

const SHARDS = 50
const PARTITIONS = 10
/** The heartbeats that arrive between two turns of the event loop. */
const HEARTBEATS_PER_TURN = 100

interface Member {
  readonly groupId: string
  readonly isClassic: boolean
  readonly memberId: string
  readonly generation: number
}

/**
 * Simulates the worst case, in which one broker takes over all of the killed coordinator's `__consumer_offsets`
 * partitions. Each group reads two topics of its own. Half of the groups are classic, and one in ten subscribes by
 * regex.
 */
export function coordinatorFailover({ groups, members, brokers, commits = 360 }: GroupsSize): CoordinatorFailover {
  const cluster = new Harness({ 'max.partitions': String(2 ** 31 - 1) }).start(1)
  createTopics(cluster, [OFFSETS_TOPIC], SHARDS)
  createTopics(cluster, Array.from({ length: groups }, (_, at) => topicsOf(at)).flat(), PARTITIONS)
  const shards = Array.from({ length: SHARDS }, (_, at) => at).filter((at) => at % brokers === 0)
  const logs = new Map(shards.map((partition): [number, Uint8Array[]] => [partition, []]))
  const killed = new Node(cluster.image)
  killed.lead(logs, 0)
  killed.settle()
  const all = Array.from({ length: groups }, (_, at) => at)
    .filter((at) => logs.has(killed.coordinator.partitionOf(groupIdOf(at))))
    .flatMap((at) => formGroup(killed, at, Math.ceil(members / groups)))
  commit(killed, all, { logs, commits })
  killed.coordinator.end()

  const loadedBytes = [...logs.values()].flat().reduce((sum, { length }) => sum + length, 0)
  const heir = new Node(cluster.image)
  heir.lead(logs, 1)
  for (const [at, member] of all.entries()) {
    while (heir.coordinator.view(member.groupId) === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
      assert(heir.step(), 'the groups are not loaded')
    if (at % HEARTBEATS_PER_TURN === 0) heir.step()
    heartbeat(heir, member)
  }
  const heardAgainMs = heir.cpuMs
  heir.settle()
  const { cpuMs } = heir
  createTopics(cluster, ['unread'], 1)
  heir.follow((changes) => changes.add({ ...NO_CHANGES, createdTopics: [topicNamed(cluster.image, 'unread')] }))
  heir.settle()
  const { longestCallbackMs } = heir
  return { cpuMs, longestCallbackMs, heardAgainMs, heard: all.length, loadedBytes, newTopicMs: heir.cpuMs - cpuMs }
}

const NO_CHANGES = { all: false, partitions: [], createdTopics: [], deletedTopics: [], brokers: [], configs: [] }

const groupIdOf = (group: number): string => `service-${group}`
const topicsOf = (group: number): string[] => [`team-${group}.orders`, `team-${group}.payments`]
const topicNamed = (image: ClusterImage, name: string): TopicImage => image.topicByName(name) as TopicImage

function createTopics(cluster: Harness, names: readonly string[], partitions: number): void {
  const topic = { partitions, replicationFactor: 1, assignments: [], configs: [] }
  for (let at = 0; at < names.length; at += 500) {
    const topics = names.slice(at, at + 500).map((name) => ({ ...topic, name }))
    for (const { message } of cluster.ask({ kind: 'createTopics', validateOnly: false, topics }))
      assert(message === null, `cannot create a topic: ${message}`)
  }
}

function formGroup(node: Node, group: number, size: number): Member[] {
  const groupId = groupIdOf(group)
  if (group % 2 === 1) return formClassicGroup(node, group, size)
  const subscription = group % 10 === 0 ? { topicRegex: `team-${group}\\..*` } : { topicNames: topicsOf(group) }
  const beat = (memberId: string, memberEpoch: number): number => {
    const said = { groupId, memberId, memberEpoch, ...subscription, rebalanceTimeoutMs: 300_000, owned: [] }
    return node.answer<Shapes.ConsumerHeartbeatResponse>(groupId, requests.consumerHeartbeat(said)).memberEpoch
  }
  let joined = Array.from({ length: size }, (_, at) => ({ memberId: `${groupId}-${at}`, generation: 0 }))
  // Members need several heartbeats to join, revoke partitions and receive their final assignment.
  for (let round = 0; round < 4; round++) {
    joined = joined.map(({ memberId, generation }) => ({ memberId, generation: beat(memberId, generation) }))
    node.settle()
  }
  return joined.map((member) => ({ ...member, groupId, isClassic: false }))
}

function formClassicGroup(node: Node, group: number, size: number): Member[] {
  const groupId = groupIdOf(group)
  const said = { groupId, topics: topicsOf(group), requireKnownMemberId: false, sessionTimeoutMs: 1_800_000 }
  const joins = Array.from({ length: size }, () =>
    node.ask<Shapes.JoinGroupResponse>(groupId, requests.joinGroup(said)),
  )
  node.world.time.pass(5)
  const joined = joins.map(([response]) => response as Shapes.JoinGroupResponse)
  const assignments = joined.map(({ memberId }) => ({ memberId, assignment: new Uint8Array(64) }))
  for (const { memberId, generation } of joined)
    node.ask(groupId, requests.syncGroup({ groupId, memberId, generation, assignments }))
  node.settle()
  return joined.map(({ memberId, generation }) => ({ groupId, isClassic: true, memberId, generation }))
}

/**
 * Fills the logs with `commits` offset commits per member. Only each member's first commit goes through the
 * coordinator, and the rest are copies of the resulting batches.
 */
function commit(
  node: Node,
  all: readonly Member[],
  { logs, commits }: { readonly logs: Logs; readonly commits: number },
): void {
  const starts = Array.from(logs.values(), (log) => [log, log.length] as const)
  for (const [groupId, members] of Map.groupBy(all, (member) => member.groupId))
    for (const [at, { memberId, generation }] of members.entries()) {
      const partitions = Array.from({ length: PARTITIONS }, (_, partition) => partition)
        .filter((partition) => partition % members.length === at)
        .map((partition) => ({ partition, offset: 1000, leaderEpoch: 0, metadata: '' }))
      const group = Number(groupId.split('-')[1])
      const topics = topicsOf(group).map((name) => ({ name, id: topicNamed(node.image, name).id, partitions }))
      const request = requests.offsetCommit({ groupId, memberId, generation, topics })
      for (const topic of node.answer<Shapes.OffsetCommitResponse>(groupId, request).topics)
        for (const { error } of topic.partitions) assert(error === ErrorCode.NONE, `a commit failed with ${error}`)
    }
  for (const [log, start] of starts) {
    const round = log.slice(start)
    for (let more = 1; more < commits; more++) for (const batch of round) log.push(batch)
  }
}

function heartbeat(node: Node, { groupId, isClassic, memberId, generation }: Member): void {
  const said = { groupId, memberId }
  const { error, memberEpoch = generation } = isClassic
    ? node.answer<Shapes.HeartbeatResponse & { memberEpoch?: number }>(
        groupId,
        requests.heartbeat({ ...said, generation }),
      )
    : node.answer<Shapes.ConsumerHeartbeatResponse>(
        groupId,
        requests.consumerHeartbeat({ ...said, memberEpoch: generation }),
      )
  assert(error === ErrorCode.NONE && memberEpoch === generation, `${memberId} has lost its generation: error ${error}`)
}

/** The batches of each partition of `__consumer_offsets`. */
type Logs = ReadonlyMap<number, Uint8Array[]>

/** A broker's group coordinator, and the processor time of its callbacks. */
class Node {
  readonly world = testWorld()
  readonly image: ClusterImage
  readonly coordinator: GroupCoordinator
  cpuMs = 0
  longestCallbackMs = 0

  constructor(image: ClusterImage) {
    // Minimize these delays, so that groups form before any member's session expires.
    const properties = new Map([
      ['group.initial.rebalance.delay.ms', '1'],
      ['group.consumer.assignment.interval.ms', '0'],
    ])
    this.image = image
    this.coordinator = new GroupCoordinator({
      world: this.world,
      config: brokerConfig(1, { properties }),
      image,
      controller: undefined as never,
      shareStates: undefined as never,
      serving: () => true,
      rebalanced: () => {},
    })
    this.follow((changes) => (changes.all = true))
    this.cpuMs = this.longestCallbackMs = 0
  }

  follow(fill: (changes: MetadataDelta) => void): void {
    const changes = new MetadataDelta()
    fill(changes)
    this.timed(() => this.coordinator.imageChanged(changes))
  }

  lead(logs: Logs, leaderEpoch: number): void {
    for (const [partition, batches] of logs)
      this.timed(() => this.coordinator.replicaChanged(this.replica(partition, batches, leaderEpoch)))
  }

  /** Submits a request, and returns an array to which the response will be appended. */
  ask<R>(groupId: string, request: GroupCall<R>['request']): R[] {
    const responses: R[] = []
    const failed = (error: ErrorCode): void => assert(false, `a request of ${groupId} failed with ${error}`)
    this.timed(() =>
      this.coordinator.submit<R>({ groupId, request, completed: (response) => responses.push(response), failed }),
    )
    return responses
  }

  answer<R>(groupId: string, request: GroupCall<R>['request']): R {
    const responses = this.ask(groupId, request)
    while (responses.length === 0) assert(this.step(), `a request of ${groupId} has no response`)
    return responses[0] as R
  }

  /** Runs one callback that is due now. Returns false if there is none. */
  step(): boolean {
    return this.timed(() => this.world.time.schedule.step(this.world.time.nowUs))
  }

  settle(): void {
    while (this.step());
  }

  private timed<T>(callback: () => T): T {
    const before = process.threadCpuUsage()
    const result = callback()
    const { user, system } = process.threadCpuUsage(before)
    this.cpuMs += (user + system) / 1000
    this.longestCallbackMs = Math.max(this.longestCallbackMs, (user + system) / 1000)
    return result
  }

  /** A log in memory, in which each batch has one offset and is committed at once. */
  private replica(partition: number, batches: Uint8Array[], leaderEpoch: number): CoordinatedReplica {
    const read = (from: number, maxBytes: number): { parts: Uint8Array[]; bytes: number; nextOffset: number } => {
      let bytes = 0
      let nextOffset = from
      while (nextOffset < batches.length && bytes < maxBytes) bytes += (batches[nextOffset++] as Uint8Array).length
      return { parts: [Buffer.concat(batches.slice(from, nextOffset))], bytes, nextOffset }
    }
    return {
      topicId: topicNamed(this.image, OFFSETS_TOPIC).id,
      topic: OFFSETS_TOPIC,
      partition,
      log: {
        logStart: 0,
        get endOffset() {
          return batches.length
        },
        read,
      },
      machine: { role: 'leader', leaderEpoch, highWatermark: Infinity },
      settings: { config: { maxMessageBytes: 1024 * 1024 } },
      outOfService: ErrorCode.NONE,
      produced: {
        appendRejection: () => ErrorCode.NONE,
        append: (batch, _acks, done) => {
          const offset = batches.push(batch) - 1
          this.world.timers.after(0, () => done(ErrorCode.NONE, offset, -1, 0))
        },
      },
      transactions: undefined as never,
      watch: () => () => {},
    }
  }
}
