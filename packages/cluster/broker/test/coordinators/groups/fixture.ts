import { type CoordinatorResponse, ErrorCode, OFFSETS_TOPIC, type Reply } from '@millrace/base'
import type { GroupDecision, GroupRequest, GroupShard, GroupView, MissingPartitions, Rebalance } from '@millrace/groups'
import type { PartitionImage } from '@millrace/metadata'
import {
  GroupCoordinator,
  type GroupCoordinatorHost,
  type GroupMachines,
} from '../../../src/coordinators/groups/group-coordinator.ts'
import { MetadataDelta } from '../../../src/controller-link/metadata-delta.ts'
import type { ShareStates } from '../../../src/share/types.ts'
import type { GroupCall } from '../../../src/types.ts'
import { FakeBroker } from '../../../../kafka-api/test/fake-broker.ts'
import { type TestWorld, testWorld } from '@millrace/sim-world'
import { logRecord, TestReplica } from '../runtime/test-replica.ts'
import { commitByHand } from './requests.ts'

const text = new TextDecoder()

/**
 * A simple shard that stores one offset per group: a commit writes `group=offset`, a fetch returns it, and a join waits
 * until the test answers it.
 */
export class FakeShard implements GroupShard {
  readonly replayed: string[] = []
  readonly offsets = new Map<string, string>()
  readonly asked: GroupRequest[] = []
  readonly ticks: number[] = []
  /** The size of the member metadata that each group reports. */
  memberBytes = 0
  readonly stateBytes = 0
  readonly size = 0
  readonly claim = (): null => null
  readonly heldBytes = (): number => 0
  /** The deleted partitions, formatted as `<topic>/<first partition>`. */
  readonly gone: string[] = []
  parked: CoordinatorResponse[] = []
  loadedAtMs = -1
  nextDueMs = Infinity
  /** The result of the next tick. */
  due: Partial<GroupDecision> = {}
  /** Extra fields to merge into the next decision. */
  more: Partial<GroupDecision> = {}
  fails: Error | null = null

  replay(key: Uint8Array, value: Uint8Array | null): void {
    if (this.fails !== null) throw this.fails
    const name = text.decode(key)
    if (value === null) this.offsets.delete(name)
    else this.offsets.set(name, text.decode(value))
    this.replayed.push(`${name}=${value === null ? 'null' : text.decode(value)}`)
  }

  loaded(nowMs: number): GroupDecision {
    this.loadedAtMs = nowMs
    return NOTHING
  }

  handle(request: GroupRequest, _nowMs: number): GroupDecision {
    this.asked.push(request)
    if (this.fails !== null) throw this.fails
    const more = this.more
    this.more = {}
    switch (request.kind) {
      case 'offsetCommit': {
        const offset = String(request.topics[0]?.partitions[0]?.offset ?? '')
        this.offsets.set(request.groupId, offset)
        const topics = request.topics.map(({ name, partitions }) => ({
          name,
          partitions: partitions.map(({ partition }) => ({ partition, error: ErrorCode.NONE })),
        }))
        const responses = [answerOf(request.groupId, request.reply, { topics })]
        return { ...NOTHING, records: [logRecord(request.groupId, offset)], responses, ...more }
      }
      case 'offsetFetch': {
        const offset = Number(this.offsets.get(request.groupId) ?? -1)
        const topics = (request.topics ?? []).map(({ name, partitions }) => ({
          name,
          partitions: partitions.map((partition) => ({
            partition,
            offset,
            leaderEpoch: -1,
            metadata: '',
            error: ErrorCode.NONE,
          })),
        }))
        return { ...NOTHING, responses: [answerOf(request.groupId, request.reply, { error: ErrorCode.NONE, topics })] }
      }
      case 'joinGroup': {
        const members = [
          { memberId: 'm1', groupInstanceId: null, metadata: request.protocols[0]?.metadata ?? new Uint8Array() },
        ]
        const response = { ...JOINED, members }
        this.parked.push(answerOf(request.groupId, request.reply, response))
        return { ...NOTHING, ...more }
      }
      case 'heartbeat':
        return { ...NOTHING, responses: [answerOf(request.groupId, request.reply, { error: ErrorCode.NONE })], ...more }
      case 'listGroups': {
        const groups = [...this.offsets.keys()].map((groupId) => ({
          groupId,
          protocolType: '',
          state: 'Empty',
          type: 'classic',
        }))
        return { ...NOTHING, responses: [answerOf('', request.reply, { groups })] }
      }
      default:
        return NOTHING
    }
  }

  isReadOnly({ kind }: GroupRequest): boolean {
    return kind !== 'offsetCommit' && kind !== 'joinGroup'
  }

  tick(nowMs: number): GroupDecision {
    this.ticks.push(nowMs)
    this.nextDueMs = Infinity
    const { due } = this
    this.due = {}
    return { ...NOTHING, ...due }
  }

  partitionsDeleted(gone: readonly MissingPartitions[]): GroupDecision {
    this.gone.push(...gone.map(({ topic, from }) => `${topic}/${from}`))
    const removed = gone.filter(({ topic, topicId }) => topicId !== undefined && this.offsets.delete(topic))
    return { ...NOTHING, records: removed.map(({ topic }) => logRecord(topic, null)) }
  }

  shareRoundEnded(): GroupDecision {
    return NOTHING
  }

  shareStateMissing(): GroupDecision {
    return NOTHING
  }

  *groups(): Iterable<GroupView> {
    for (const groupId of this.offsets.keys()) yield viewOf(groupId, this.memberBytes)
  }

  group(groupId: string): GroupView | null {
    return this.offsets.has(groupId) ? viewOf(groupId) : null
  }
}

/** Returns a group with one committed offset, in a topic named after the group. */
function viewOf(groupId: string, memberBytes = 0): GroupView {
  return {
    groupId,
    type: 'classic',
    state: 'Empty',
    protocolType: '',
    generation: 0,
    members: 0,
    memberBytes,
    offsetCount: 1,
    isAbandoned: false,
    failures: [],
    idleSinceMs: 0,
    offsets: () => [{ topic: groupId, partition: 0, offset: 0, leaderEpoch: -1, metadata: '', commitMs: 0 }],
    offset: () => null,
    describeMembers: () => [],
    sharePartitions: () => [],
    rebalances: [],
  }
}

const JOINED = {
  error: ErrorCode.NONE,
  generation: 1,
  protocolType: 'consumer',
  protocolName: 'range',
  leader: 'm1',
  skipAssignment: false,
  memberId: 'm1',
}

export const NOTHING: GroupDecision = { records: [], responses: [], rebalances: [] }

export function answerOf<R>(groupId: string, reply: Reply<R>, response: R): CoordinatorResponse {
  const answer: CoordinatorResponse<R> = { id: groupId, reply, response }
  return answer as unknown as CoordinatorResponse
}

/** The outcomes of a request: responses, or errors as numbers. */
export class Asked<R> {
  outcomes: (R | ErrorCode)[] = []
  drop: () => void = () => {}

  get outcome(): R | ErrorCode | null {
    if (this.outcomes.length > 1) throw new Error('more than one response')
    return this.outcomes[0] ?? null
  }
}

/** A group coordinator on a broker that is leader of the only partition, in virtual time. */
export class GroupFixture implements GroupCoordinatorHost {
  readonly world: TestWorld = testWorld()
  readonly broker: FakeBroker
  readonly shards: FakeShard[] = []
  readonly shareStates: ShareStates
  readonly coordinator: GroupCoordinator
  replica: TestReplica
  isServing = true
  readonly rebalances: Rebalance[] = []

  constructor() {
    this.broker = new FakeBroker(this.world)
    this.shareStates = this.broker.shareStates
    const topic = this.broker.image.addTopic(OFFSETS_TOPIC, [{}])
    this.replica = new TestReplica(this.world, topic, 0)
    const machines: GroupMachines = {
      createShard: () => {
        const shard = new FakeShard()
        this.shards.push(shard)
        return shard
      },
      partitionOf: () => 0,
    }
    this.coordinator = new GroupCoordinator(this, machines)
  }

  get config(): FakeBroker['config'] {
    return this.broker.config
  }

  get image(): FakeBroker['image'] {
    return this.broker.image
  }

  get controller(): FakeBroker['controller'] {
    return this.broker.controller
  }

  serving(): boolean {
    return this.isServing
  }

  rebalanced(rebalance: Rebalance): void {
    this.rebalances.push(rebalance)
  }

  get shard(): FakeShard {
    const shard = this.shards.at(-1)
    if (shard === undefined) throw new Error('there is no shard')
    return shard
  }

  /** Makes the broker the leader, and loads the partition. */
  lead(): this {
    this.coordinator.replicaChanged(this.replica)
    this.world.time.pass(10)
    return this
  }

  ask<R>(call: Omit<GroupCall<R>, 'completed' | 'failed'>): Asked<R> {
    const asked = new Asked<R>()
    asked.drop = this.coordinator.submit<R>({
      ...call,
      completed: (response) => asked.outcomes.push(response),
      failed: (error) => asked.outcomes.push(error),
    })
    return asked
  }

  commit(groupId: string, offset: number): Asked<unknown> {
    const topicId = 'tAAAAAAAAAAAAAAAAAAAAA'
    return this.ask({ groupId, request: (reply) => commitByHand({ groupId, topicId, offset }, reply) })
  }

  heartbeat(groupId: string): Asked<{ readonly error: ErrorCode }> {
    return this.ask({
      groupId,
      request: (reply) => ({
        kind: 'heartbeat',
        groupId,
        memberId: 'm1',
        groupInstanceId: null,
        generation: 1,
        reply,
      }),
    })
  }

  join(groupId: string): Asked<unknown> {
    return this.ask({
      groupId,
      waitsForLoading: true,
      request: (reply) => ({
        kind: 'joinGroup',
        groupId,
        memberId: 'm1',
        groupInstanceId: null,
        sessionTimeoutMs: 10_000,
        rebalanceTimeoutMs: 10_000,
        protocolType: 'consumer',
        protocols: [],
        reason: null,
        requireKnownMemberId: false,
        supportsSkippingAssignment: false,
        clientId: 'c',
        clientHost: '/h',
        reply,
      }),
    })
  }

  changes(fill: (changes: MetadataDelta) => void): void {
    const changes = new MetadataDelta()
    fill(changes)
    this.coordinator.imageChanged(changes)
  }

  partition(change: Partial<PartitionImage>): void {
    const topic = this.image.topicByName(OFFSETS_TOPIC)
    if (topic === null) throw new Error('the topic is missing')
    const partitions = topic.partitions.map((current) => ({ ...current, ...change }))
    this.image.topics.set(topic.id, { ...topic, partitions })
  }
}
