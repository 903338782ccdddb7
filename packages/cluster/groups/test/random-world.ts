import { assert, type CoordinatorRecord, ErrorCode, LONG_MAX } from '@millrace/base'
import type {
  ConsumerHeartbeatResponse,
  DescribeConsumerGroupResponse,
  DescribeGroupResponse,
  GroupShard,
  HeartbeatResponse,
  JoinGroupResponse,
  LeaveGroupResponse,
  OffsetCommitResponse,
  Reply,
  SyncGroupResponse,
} from './shapes.ts'
import type { GroupRequest } from './shapes.ts'
import { assigned, assignment } from './consumer-bytes.ts'
import { consumerHeartbeat, heartbeat, joinGroup, leaveGroup, offsetCommit, syncGroup } from './requests.ts'
import { compacted, replayed, ShardHarness } from './shard-harness.ts'

export const GROUPS = ['g', 'h'] as const
const PARTITIONS = 7

export interface Step {
  readonly kind:
    | 'join'
    | 'sync'
    | 'heartbeat'
    | 'leave'
    | 'restart'
    | 'commit'
    | 'commitByHand'
    | 'beat'
    | 'delete'
    | 'advance'
    | 'stall'
    | 'reload'
    | 'lostAppend'
  readonly client: number
  readonly amount: number
}

/** A client that forgets its member id when the id is unknown to the coordinator. */
class Client {
  readonly groupId: string
  readonly groupInstanceId: string | null
  readonly name: string
  memberId = ''
  memberEpoch = 0
  joined: JoinGroupResponse | null = null
  topics = ['t']

  constructor(at: number) {
    this.name = `client-${at}`
    this.groupId = GROUPS[at % GROUPS.length] as string
    this.groupInstanceId = at % 3 === 2 ? `static-${at}` : null
  }
}

/** Random clients of a shard, and the invariants that must always hold. */
export class RandomWorld {
  readonly harness = new ShardHarness({ initialRebalanceDelayMs: 500, maxSize: 3, offsetsRetentionMs: LONG_MAX })
  private readonly clients = Array.from({ length: 8 }, (_, at) => new Client(at))
  /** The committed offsets by group and partition; they must not be lost. */
  private readonly committed = new Map<string, number>()
  /** Requests without a response from the current shard. */
  private waiting = new Set<{ readonly what: string }>()
  /** The number of coordinators so far. A new coordinator may reuse a generation that was never written. */
  private coordinators = 0
  /** For each group, the number of times it was created and its last known generation. */
  private readonly incarnations = new Map<
    string,
    { incarnation: number; coordinator: number; generation: number; type: string }
  >()
  /** The owner of each partition, keyed by group incarnation, generation and partition. */
  private readonly owners = new Map<string, string>()
  /** The leaders, keyed by coordinator, group incarnation and generation. */
  private readonly leaders = new Map<string, string>()
  /**
   * `reported` holds the member ids that JoinGroup has returned. `left` holds the ids of members that have left a
   * stable group.
   */
  private readonly reported = new Set<string>()
  private readonly left = new Set<string>()
  /** The member ids that a new coordinator would know. */
  private membersInLog = new Set<string>()
  /** If true, the next call simulates a failed write: its records are lost and its responses are not sent. */
  private losing = false
  /** The last result of `stateInLog`. */
  private loaded: { records: number; nowMs: number; groups: Map<string, Durable> } | null = null
  answered = 0

  constructor() {
    this.harness.topics.set('t', PARTITIONS)
    this.harness.topics.set('u', 1)
  }

  do(step: Step): void {
    const client = this.clients[step.client % this.clients.length] as Client
    this.act(step, client)
    this.losing = step.kind === 'lostAppend'
    this.check()
  }

  private act({ kind, amount }: Step, client: Client): void {
    switch (kind) {
      case 'join':
        return this.join(client, amount)
      case 'sync':
        return this.sync(client)
      case 'heartbeat':
        return this.heartbeat(client)
      case 'leave':
        return this.leave(client)
      case 'restart':
        return forget(client)
      case 'commit':
        return this.commit(client, amount, client.memberId, client.joined?.generation ?? -1)
      case 'commitByHand':
        return this.commit(client, amount, '', -1)
      case 'beat':
        return this.beat(client, amount)
      case 'delete':
        return amount % 4 === 0 ? this.delete(client.groupId) : undefined
      case 'advance':
        return this.harness.advance(amount * 97)
      case 'stall':
        this.harness.nowMs += amount * 311
        return this.harness.took(this.harness.shard.tick(this.harness.nowMs))
      case 'reload':
        return this.reload(amount % 2 === 0 ? this.harness.log : compacted(this.harness.log))
      default:
    }
  }

  /** Sends a request, and checks that it gets at most one response, from the shard that received it. */
  private ask<R>(what: string, request: (reply: Reply<R>) => GroupRequest, answered: (response: R) => void): void {
    const { harness } = this
    const pending = { what }
    const of = this.waiting
    let answers = 0
    of.add(pending)
    const outcome = harness.shard.handle(
      request((response) => {
        assert(++answers === 1, `${what} got two responses`)
        of.delete(pending)
        this.answered++
        answered(response)
      }),
      harness.nowMs,
    )
    if (this.losing && outcome.records.length > 0) this.reload(harness.log)
    else harness.took(outcome)
  }

  private join(client: Client, amount: number): void {
    const { groupId, groupInstanceId, memberId } = client
    client.topics = amount % 5 === 0 ? ['t', 'u'] : ['t']
    const request = joinGroup({
      groupId,
      memberId,
      groupInstanceId,
      sessionTimeoutMs: 6000 + amount * 100,
      rebalanceTimeoutMs: 5000 + amount * 100,
      topics: client.topics,
      requireKnownMemberId: amount % 3 !== 0,
      supportsSkippingAssignment: amount % 2 === 0,
      clientId: client.name,
    })
    const isLost = amount % 7 === 6
    this.ask<JoinGroupResponse>('a JoinGroup', request, (response) => {
      if (response.error === ErrorCode.NONE) this.reported.add(response.memberId)
      if (!isLost) this.joined(client, response)
    })
  }

  private joined(client: Client, response: JoinGroupResponse): void {
    const { error, memberId, generation, leader, members } = response
    if (error === ErrorCode.NONE) {
      client.memberId = memberId
      client.joined = response
      assert(members.length === 0 || leader === memberId, 'only the leader receives the members')
      assert(members.length === 0 || members.some((member) => member.memberId === leader), 'the leader is a member')
      // Check that each generation has one leader. A static leader is exempt, because a restart changes its member ID.
      const key = `${client.groupId} ${this.coordinators} ${this.groupIncarnation(client.groupId)} ${generation}`
      const before = this.leaders.get(key)
      assert(before === undefined || before === leader || client.groupInstanceId !== null || isStatic(leader), key)
      this.leaders.set(key, leader)
    } else if (error === ErrorCode.MEMBER_ID_REQUIRED) client.memberId = memberId
    else this.failed(client, error)
  }

  private failed(client: Client, error: ErrorCode): void {
    if (error === ErrorCode.UNKNOWN_MEMBER_ID || error === ErrorCode.FENCED_INSTANCE_ID) forget(client)
    else if (error === ErrorCode.ILLEGAL_GENERATION) client.joined = null
  }

  private sync(client: Client): void {
    const { joined, groupId, groupInstanceId } = client
    if (joined === null) return
    const { memberId, generation, members } = joined
    const assignments = members.map((member, at) => ({
      memberId: member.memberId,
      assignment: assignment({ t: partitionsOf(at, members.length) }),
    }))
    const protocol = { protocolType: 'consumer', protocolName: 'range' }
    const request = syncGroup({ groupId, memberId, generation, groupInstanceId, ...protocol, assignments })
    this.ask<SyncGroupResponse>('a SyncGroup', request, (response) => {
      if (response.error === ErrorCode.NONE) this.owns(client, generation, response.assignment)
      else this.failed(client, response.error)
    })
  }

  /** Checks that each partition has one owner per generation. A restarted static member is the same owner. */
  private owns(client: Client, generation: number, bytes: Uint8Array): void {
    for (let at = 0; at < PARTITIONS; at++) {
      if (!assigned(bytes).includes(at)) continue
      const key = `${client.groupId} ${this.groupIncarnation(client.groupId)} ${generation} ${at}`
      const owner = this.owners.get(key) ?? client.name
      assert(owner === client.name, `${key} belongs to both ${owner} and ${client.name}`)
      this.owners.set(key, owner)
    }
  }

  private heartbeat(client: Client): void {
    const { joined, groupId, groupInstanceId } = client
    if (joined === null) return
    const { memberId, generation } = joined
    const request = heartbeat({ groupId, memberId, generation, groupInstanceId })
    this.ask<HeartbeatResponse>('a Heartbeat', request, ({ error }) => this.failed(client, error))
  }

  private leave(client: Client): void {
    const { groupId, memberId, groupInstanceId } = client
    const isStable = this.harness.shard.group(groupId)?.state === 'Stable'
    this.ask<LeaveGroupResponse>('a LeaveGroup', leaveGroup(groupId, { memberId, groupInstanceId }), ({ members }) => {
      if (isStable && members[0]?.error === ErrorCode.NONE) this.left.add(memberId)
    })
    client.memberId = ''
    client.joined = null
  }

  private commit(
    { groupId, groupInstanceId, name }: Client,
    amount: number,
    memberId: string,
    generation: number,
  ): void {
    const partition = amount % PARTITIONS
    const topic = this.harness.topics.byName('t')
    const topics = [
      { name: 't', id: topic?.id ?? '', partitions: [{ partition, offset: amount, leaderEpoch: 1, metadata: name }] },
    ]
    const instance = memberId === '' ? null : groupInstanceId
    const request = offsetCommit({ groupId, memberId, groupInstanceId: instance, generation, topics })
    this.ask<OffsetCommitResponse>('an OffsetCommit', request, (response) => {
      const error = response.topics[0]?.partitions[0]?.error
      if (error !== ErrorCode.NONE) return
      this.committed.set(`${groupId} t:${partition}`, amount)
      const { type, generation: current = 0 } = this.harness.shard.group(groupId) ?? {}
      // Members of a consumer group advance their epochs independently, so an older epoch is valid too.
      const isCurrent = type === 'consumer' ? generation <= current : generation === current
      assert(generation < 0 || isCurrent, `commit accepted in generation ${generation}, current is ${current}`)
    })
  }

  /** Sends a consumer-protocol heartbeat with which the client joins, stays or leaves. */
  private beat(client: Client, amount: number): void {
    const { groupId, name } = client
    const memberEpoch = amount % 4 === 0 ? -1 : amount % 4 === 1 ? 0 : client.memberEpoch
    const request = consumerHeartbeat({
      groupId,
      memberId: name,
      memberEpoch,
      rebalanceTimeoutMs: 5000,
      topicNames: ['t'],
      owned: memberEpoch === 0 ? [] : null,
      clientId: name,
    })
    this.ask<ConsumerHeartbeatResponse>('a ConsumerGroupHeartbeat', request, (response) => {
      client.memberEpoch = response.error === ErrorCode.NONE ? Math.max(response.memberEpoch, 0) : 0
    })
  }

  private delete(groupId: string): void {
    this.ask<HeartbeatResponse>(
      'a DeleteGroups',
      (reply) => ({ kind: 'deleteGroup', groupId, reply }),
      ({ error }) => {
        if (error !== ErrorCode.NONE) return
        for (const key of this.committed.keys()) if (key.startsWith(`${groupId} `)) this.committed.delete(key)
      },
    )
  }

  /** Reloads the shard and drops all waiting requests, which a real broker would fail with a retriable error. */
  private reload(log: readonly CoordinatorRecord[]): void {
    this.waiting = new Set()
    this.coordinators++
    this.harness.reload(log)
  }

  private groupIncarnation(groupId: string): number {
    return this.incarnations.get(groupId)?.incarnation ?? 0
  }

  // Invariants

  private check(): void {
    const { shard } = this.harness
    assert(
      this.waiting.size === 0 || shard.nextDueMs < Number.POSITIVE_INFINITY,
      'requests wait, but no tick is planned',
    )
    for (const groupId of GROUPS) {
      this.checkGenerations(groupId)
      const expected = [...this.committed].filter(([key]) => key.startsWith(`${groupId} `))
      assert(same(offsetsOf(shard, groupId), new Map(expected)), `offsets of ${groupId}`)
    }
    this.checkDurable()
    this.checkReported()
  }

  private checkGenerations(groupId: string): void {
    const view = this.harness.shard.group(groupId)
    const before = this.incarnations.get(groupId)
    const type = view?.type ?? 'none'
    const generation = view?.generation ?? 0
    const incarnation = (before?.incarnation ?? 0) + (before?.type === type ? 0 : 1)
    const goesOn = before?.incarnation === incarnation && before.coordinator === this.coordinators
    assert(!goesOn || generation >= before.generation, `the generation of ${groupId} went back to ${generation}`)
    this.incarnations.set(groupId, { incarnation, coordinator: this.coordinators, generation, type })
  }

  /** Checks that replaying the log, with and without compaction, reproduces the shard's state. */
  private checkDurable(): void {
    const { shard, nowMs } = this.harness
    const logged = this.stateInLog()
    const live = durableOf(shard, nowMs)
    for (const [groupId, reported] of live) {
      if (reported === 'under way' || same(reported, logged.get(groupId))) continue
      throw new Error(`log of ${groupId}: ${JSON.stringify([reported, logged.get(groupId)])}`)
    }
    for (const groupId of logged.keys()) assert(live.has(groupId), `${groupId} is in the log but not in the shard`)
  }

  /**
   * Checks that the log is ready for a coordinator failover, even in the middle of a rebalance. The log must contain
   * every member id that was sent to a current static member, or the new coordinator would fence that member. It must
   * not contain a member that has left, or the new coordinator would wait for that member.
   */
  private checkReported(): void {
    const live = memberIdsOf(this.harness.shard)
    for (const memberId of live)
      if (isStatic(memberId) && this.reported.has(memberId))
        assert(this.membersInLog.has(memberId), `${memberId} is not in the log`)
    for (const memberId of this.left)
      if (live.has(memberId)) this.left.delete(memberId)
      else assert(!this.membersInLog.has(memberId), `${memberId} has left, but not in the log`)
  }

  /** Replays both the full and the compacted log. The result is cached until the log or the time changes. */
  private stateInLog(): Map<string, Durable> {
    const { config, topics, log, nowMs } = this.harness
    if (this.loaded?.records === log.length && this.loaded.nowMs === nowMs) return this.loaded.groups
    const stateOf = (records: readonly CoordinatorRecord[]): Map<string, Durable> => {
      // Raise the size limit, or an oversized group would rebalance on load. A group can exceed the limit because
      // stopped static members are not counted when others join.
      const read = replayed({ ...config, maxSize: 1000 }, topics, records, 1)
      read.loaded(nowMs)
      this.membersInLog = memberIdsOf(read)
      return durableOf(read, nowMs)
    }
    const [groups, short] = [stateOf(log), stateOf(compacted(log))]
    if (!same(groups, short)) throw new Error(`compacted: ${JSON.stringify([groups, short])}`)
    this.loaded = { records: log.length, nowMs, groups }
    return groups
  }

  /** Ends the scenario: all clients stop sending requests. */
  end(): void {
    this.losing = false
    this.harness.advance(40 * 60_000)
    assert(this.waiting.size === 0, `never answered: ${[...this.waiting].map(({ what }) => what).join(', ')}`)
    for (const view of this.harness.shard.groups()) assert(view.state === 'Empty', `${view.groupId} is ${view.state}`)
    this.check()
  }
}

/** Resets a client that restarts or learns that it is no longer in the group. */
function forget(client: Client): void {
  client.memberId = ''
  client.joined = null
}

function memberIdsOf(shard: GroupShard): Set<string> {
  return new Set([...shard.groups()].flatMap((view) => Array.from(view.describeMembers(), ({ memberId }) => memberId)))
}

function isStatic(memberId: string): boolean {
  return memberId.startsWith('static-')
}

function partitionsOf(at: number, members: number): number[] {
  return Array.from({ length: PARTITIONS }, (_, partition) => partition).filter((index) => index % members === at)
}

function offsetsOf(shard: GroupShard, groupId: string): Map<string, number> {
  const offsets = [...(shard.group(groupId)?.offsets() ?? [])]
  return new Map(offsets.map(({ topic, partition, offset }) => [`${groupId} ${topic}:${partition}`, offset]))
}

type Durable = 'under way' | { readonly view: unknown; readonly members: unknown; readonly offsets: unknown }

/**
 * Returns, for each group, the state that replaying the log must reproduce. The value is 'under way' for a new or
 * rebalancing classic group, whose state may not be written yet.
 */
function durableOf(shard: GroupShard, nowMs: number): Map<string, Durable> {
  const groups = new Map<string, Durable>()
  for (const view of shard.groups()) {
    const { groupId, type, state, generation, protocolType, members } = view
    const offsets = offsetsOf(shard, groupId)
    const reported =
      type === 'classic' ? describedClassic(shard, groupId, nowMs) : describedConsumer(shard, groupId, nowMs)
    const isBlank = type === 'classic' && generation === 0 && offsets.size === 0
    const isUnderWay = isBlank || state === 'PreparingRebalance' || state === 'CompletingRebalance'
    const seen = { groupId, type, state, generation, protocolType, members }
    groups.set(groupId, isUnderWay ? 'under way' : { view: seen, members: reported, offsets })
  }
  return groups
}

function describedClassic(shard: GroupShard, groupId: string, nowMs: number): unknown {
  return answerOf<DescribeGroupResponse>(shard, (reply) => ({ kind: 'describeGroup', groupId, reply }), nowMs)
}

function describedConsumer(shard: GroupShard, groupId: string, nowMs: number): unknown {
  const request = (reply: Reply<DescribeConsumerGroupResponse>): GroupRequest => ({
    kind: 'describeConsumerGroup',
    groupId,
    reply,
  })
  return answerOf(shard, request, nowMs)
}

function answerOf<R>(shard: GroupShard, request: (reply: Reply<R>) => GroupRequest, nowMs: number): unknown {
  const { responses } = shard.handle(
    request(() => {}),
    nowMs,
  )
  return responses[0]?.response
}

function same(a: unknown, b: unknown): boolean {
  return text(a) === text(b)
}

/**
 * Serializes a value for comparison. Arrays and maps are sorted, because the order of members and offsets does not
 * matter.
 */
function text(value: unknown): string {
  if (value instanceof Map)
    return `[${[...value]
      .map(([key, one]) => `${text(key)}=${text(one)}`)
      .sort()
      .join()}]`
  if (value instanceof Uint8Array) return `"${value.join()}"`
  if (Array.isArray(value)) return `[${value.map(text).sort().join()}]`
  if (typeof value !== 'object' || value === null) return JSON.stringify(value) ?? 'undefined'
  return `{${Object.entries(value)
    .map(([key, one]) => `${key}:${text(one)}`)
    .join()}}`
}
