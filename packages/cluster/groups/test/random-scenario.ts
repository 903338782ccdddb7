import { assert, type CoordinatorRecord, ErrorCode } from '@millrace/base'
import { groupsConfig, Topics } from './consumer/harness.ts'
import { assignment } from './consumer-bytes.ts'
import { consumerHeartbeat, heartbeat, joinGroup, leaveGroup, offsetCommit, syncGroup } from './requests.ts'
import { createGroupShard } from '../src/index.ts'
import type {
  ConsumerHeartbeatResponse,
  DescribeConsumerGroupResponse,
  GroupDecision,
  GroupMemberView,
  GroupRequest,
  GroupShard,
  JoinGroupResponse,
  OffsetCommit,
  OffsetCommitResponse,
  OffsetFetchResponse,
  Reply,
} from './shapes.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

export const DAY_MS = 86_400_000
const SESSION_MS = 45_000
const PARTITIONS = 3
const NAMES = ['t', 'u'] as const
const GROUP = 'g'
const NONE = ErrorCode.NONE

export interface Step {
  readonly kind:
    | 'beat'
    | 'join'
    | 'leave'
    | 'commit'
    | 'commitInTransaction'
    | 'endTransaction'
    | 'recreate'
    | 'advance'
    | 'quietDays'
    | 'emptyDays'
    | 'jump'
    | 'failOver'
    | 'wrongStart'
    | 'lateStart'
  readonly who: number
  readonly amount: number
}

/**
 * How far behind a simulated late clock is. All late clocks use the same value, because different values could partly
 * cancel each other out.
 */
const LATE_MS = -30 * DAY_MS

/** A log entry: a plain record, a transactional record with its producer id, or a transaction marker. */
type Entry = CoordinatorRecord & { readonly producerId: number; readonly ends?: 'commit' | 'abort' }

/** An acknowledged offset commit. The model keeps these in log order. */
interface Acknowledged {
  readonly offset: number
  readonly producerId: number
  readonly atMs: number
  state: 'open' | 'counts'
}

/** A client that uses the classic or the consumer protocol. Every second client is a static member. */
class Client {
  readonly name: string
  readonly instanceId: string | null
  readonly isClassic: boolean
  readonly hasPattern: boolean
  readonly topics: readonly string[]
  memberId = ''
  generation = -1

  constructor(at: number) {
    this.name = `client-${at}`
    this.isClassic = at % 2 === 1
    this.hasPattern = at === 0
    this.topics = at === 0 ? NAMES : NAMES.slice(at % 2, 1 + (at % 2))
    this.instanceId = at % 4 >= 2 ? `static-${at}` : null
  }
}

/**
 * Drives one group through random steps: members of both protocols, overlapping transactions, recreated topics, wrong
 * clocks and coordinator failovers. A simple model tracks the acknowledged offsets of each topic id.
 */
export class RandomScenario {
  private readonly topics = new Topics()
  private readonly config = { ...groupsConfig(), initialRebalanceDelayMs: 0 }
  private readonly clients = Array.from({ length: 4 }, (_, at) => new Client(at))
  private log: Entry[] = []
  private shard: GroupShard
  private coordinators = 1
  /** The true time, and how far the two clocks of the coordinator are ahead of it. */
  private trueMs = 100 * DAY_MS
  private steadyErrorMs = 0
  private wallErrorMs = 0
  private nextOffset = 1
  /** The acknowledged commits, keyed by topic id and partition. */
  private readonly acknowledged = new Map<string, Acknowledged[]>()
  /** When a member last subscribed to each topic. */
  private readonly lastReadMs = new Map<string, number>()
  committed = 0

  constructor() {
    for (const name of NAMES) this.topics.set(name, PARTITIONS)
    this.shard = this.newShard()
    this.shard.loaded(this.nowMs, this.latestMs)
  }

  private get nowMs(): number {
    return this.trueMs + this.steadyErrorMs
  }

  private get wallMs(): number {
    return this.trueMs + this.wallErrorMs
  }

  /** The later of the two clocks. As in a real broker, timestamps use the later clock and expiry uses the earlier. */
  private get latestMs(): number {
    return Math.max(this.nowMs, this.wallMs)
  }

  do({ kind, who, amount }: Step): void {
    const client = this.clients[who % this.clients.length] as Client
    switch (kind) {
      case 'beat':
        this.beat(client)
        break
      case 'join':
        this.join(client)
        break
      case 'leave':
        this.leave(client)
        break
      case 'commit':
        this.commit(client, amount)
        break
      case 'commitInTransaction':
        this.commitInTransaction(who, amount)
        break
      case 'endTransaction':
        this.endTransaction(who, amount % 3 !== 0)
        break
      case 'recreate':
        this.recreate(amount)
        break
      case 'advance':
        this.pass(amount * 1000)
        break
      case 'quietDays':
        this.quietDays(amount % 2 === 0 ? 1 : amount)
        break
      case 'emptyDays':
        this.pass(DAY_MS)
        break
      case 'jump':
        // If both clocks are right, make the wall clock jump. Otherwise correct it, even if it has been wrong since
        // startup.
        this.wallErrorMs = this.wallErrorMs === 0 && this.steadyErrorMs === 0 ? (amount - 50) * DAY_MS : 0
        break
      case 'lateStart':
        this.failOver(LATE_MS)
        this.wallErrorMs = LATE_MS
        break
      default:
        this.failOver(kind === 'wrongStart' ? (amount - 50) * DAY_MS : 0)
    }
    this.check()
  }

  // The coordinator

  private newShard(): GroupShard {
    return createGroupShard(this.config, this.topics, new SeededRandom(`${this.coordinators}`))
  }

  /** Moves the shard to another broker, whose clock is off by `errorMs` at startup and is corrected later. */
  private failOver(errorMs: number): void {
    this.coordinators++
    this.shard = this.replayed(compacted(this.log))
    this.steadyErrorMs = this.wallErrorMs = errorMs
    this.took(this.shard.loaded(this.nowMs, this.latestMs))
    this.wallErrorMs = 0
  }

  private replayed(log: readonly Entry[] = this.log): GroupShard {
    const shard = this.newShard()
    for (const { key, value, headers, producerId, ends } of log)
      if (ends === undefined) shard.replay(key, value, producerId, headers)
      else shard.transactionEnded?.(producerId, ends === 'commit')
    return shard
  }

  private took({ records, transactional, responses }: GroupDecision): void {
    this.shard.checkInvariants?.()
    this.log.push(...records.map((record) => ({ ...record, producerId: -1 })))
    const producerId = transactional?.producerId ?? -1
    this.log.push(...(transactional?.records ?? []).map((record) => ({ ...record, producerId })))
    for (const { reply, response } of responses) reply(response)
  }

  private ask<R>(request: (reply: Reply<R>) => GroupRequest, answered: (response: R) => void): void {
    this.took(this.shard.handle(request(answered), this.nowMs, this.latestMs))
  }

  private pass(ms: number): void {
    const untilMs = this.trueMs + ms
    for (let turns = 0; this.shard.nextDueMs <= untilMs + this.steadyErrorMs; turns++) {
      assert(turns < 10_000, 'tick is always due')
      this.trueMs = Math.max(this.trueMs, this.shard.nextDueMs - this.steadyErrorMs)
      this.took(this.shard.tick(this.nowMs, this.latestMs, Math.min(this.nowMs, this.wallMs)))
    }
    this.trueMs = untilMs
  }

  /** Simulates days in which the members only send heartbeats. */
  private quietDays(days: number): void {
    this.trueMs += days * DAY_MS
    for (const client of this.clients) if (client.memberId !== '') this.beat(client)
    this.pass(SESSION_MS / 5)
  }

  private recreate(amount: number): void {
    const name = NAMES[amount % NAMES.length] as string
    const topicId = this.topics.byName(name)?.id as string
    this.topics.delete(name)
    // Cover three cases: the coordinator learns of the deletion before the topic is recreated, after it is recreated,
    // or never.
    const gone = [{ topic: name, topicId, from: 0 }]
    if (amount % 3 === 0) this.took(this.shard.partitionsDeleted(gone))
    this.topics.set(name, PARTITIONS)
    if (amount % 3 === 1) this.took(this.shard.partitionsDeleted(gone))
  }

  // Members

  private beat(client: Client): void {
    if (client.isClassic) this.beatClassic(client)
    else this.beatConsumer(client, client.generation > 0 ? client.generation : 0)
  }

  private beatConsumer(client: Client, memberEpoch: number): void {
    const subscribed = client.hasPattern ? { topicNames: [], topicRegex: '[tu]' } : { topicNames: client.topics }
    const request = consumerHeartbeat({
      memberId: client.name,
      memberEpoch,
      instanceId: client.instanceId,
      ...(memberEpoch === 0 && { rebalanceTimeoutMs: 60_000, ...subscribed }),
      owned: [],
      clientId: client.name,
      // Vary the address, because the client opens a new connection to each coordinator.
      clientHost: `/${this.coordinators}`,
    })
    this.ask<ConsumerHeartbeatResponse>(request, (response) => {
      client.memberId = response.error === NONE && memberEpoch >= 0 ? client.name : ''
      client.generation = response.error === NONE ? response.memberEpoch : 0
    })
  }

  private beatClassic(client: Client): void {
    const { memberId, instanceId: groupInstanceId, generation } = client
    if (memberId === '') return
    this.ask<{ readonly error: ErrorCode }>(heartbeat({ memberId, groupInstanceId, generation }), ({ error }) => {
      if (error === ErrorCode.UNKNOWN_MEMBER_ID || error === ErrorCode.FENCED_INSTANCE_ID) client.memberId = ''
    })
  }

  private join(client: Client): void {
    if (!client.isClassic) return this.beatConsumer(client, 0)
    const request = joinGroup({
      memberId: client.memberId,
      groupInstanceId: client.instanceId,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 60_000,
      topics: client.topics,
      requireKnownMemberId: false,
      clientId: client.name,
    })
    this.ask<JoinGroupResponse>(request, (response) => {
      client.memberId = response.error === NONE ? response.memberId : ''
      client.generation = response.generation
      if (response.error === NONE) this.sync(client, response)
    })
  }

  /** Sends SyncGroup. If the client is the leader, it assigns partition N of every topic to the Nth member. */
  private sync(client: Client, { generation, members }: JoinGroupResponse): void {
    const assignments = members.map(({ memberId }, at) => ({
      memberId,
      assignment: assignment(Object.fromEntries(NAMES.map((name) => [name, at < PARTITIONS ? [at] : []]))),
    }))
    const { memberId, instanceId: groupInstanceId } = client
    const protocol = { protocolType: 'consumer', protocolName: 'range' }
    this.ask(syncGroup({ memberId, groupInstanceId, generation, ...protocol, assignments }), () => {})
  }

  private leave(client: Client): void {
    if (!client.isClassic) return this.beatConsumer(client, client.instanceId === null ? -1 : -2)
    this.ask(leaveGroup(GROUP, { memberId: client.memberId, groupInstanceId: client.instanceId }), () => {})
    client.memberId = ''
  }

  // Offsets

  private pickPartition(amount: number): { readonly name: string; readonly id: string; readonly partition: number } {
    const name = NAMES[amount % NAMES.length] as string
    return { name, id: this.topics.byName(name)?.id as string, partition: amount % PARTITIONS }
  }

  /** Commits an offset as a member, or as an operator if the group has no members. */
  private commit(client: Client, amount: number): void {
    const isMember = client.memberId !== ''
    const member = {
      memberId: client.memberId,
      groupInstanceId: isMember ? client.instanceId : null,
      generation: isMember ? client.generation : -1,
    }
    this.commitAs(amount, -1, ({ topics, reply }) => offsetCommit({ ...member, topics })(reply))
  }

  private commitInTransaction(who: number, amount: number): void {
    const nobody = { memberId: '', groupInstanceId: null, generation: -1 }
    const producer = { producerId: who % 3, producerEpoch: 0 }
    this.commitAs(amount, producer.producerId, (offsets) => ({
      ...offsets,
      kind: 'txnOffsetCommit',
      ...nobody,
      ...producer,
    }))
  }

  private commitAs(
    amount: number,
    producerId: number,
    request: (offsets: Pick<OffsetCommit, 'groupId' | 'topics' | 'reply'>) => GroupRequest,
  ): void {
    const { name, id, partition } = this.pickPartition(amount)
    const offset = this.nextOffset++
    const topics = [{ name, id, partitions: [{ partition, offset, leaderEpoch: -1, metadata: '' }] }]
    this.ask<OffsetCommitResponse>(
      (reply) => request({ groupId: GROUP, topics, reply }),
      (response) => {
        if (response.topics[0]?.partitions[0]?.error !== NONE) return
        this.committed++
        const key = `${id}:${partition}`
        const state = producerId < 0 ? 'counts' : 'open'
        const before = (this.acknowledged.get(key) ?? []).filter(
          (entry) => entry.state !== 'open' || entry.producerId !== producerId,
        )
        this.acknowledged.set(key, [...before, { offset, producerId, atMs: this.trueMs, state }])
      },
    )
  }

  private endTransaction(who: number, commit: boolean): void {
    const producerId = who % 3
    this.log.push({ key: new Uint8Array(), value: null, producerId, ends: commit ? 'commit' : 'abort' })
    this.shard.transactionEnded?.(producerId, commit)
    for (const [key, all] of this.acknowledged) {
      const isOwn = (entry: Acknowledged): boolean => entry.state === 'open' && entry.producerId === producerId
      if (commit) for (const entry of all) if (isOwn(entry)) entry.state = 'counts'
      this.acknowledged.set(
        key,
        all.filter((entry) => !isOwn(entry)),
      )
    }
  }

  // Invariants

  private check(): void {
    const view = this.shard.group(GROUP)
    // A classic member's subscription takes effect only once the member is part of a generation.
    const readers =
      view?.state === 'PreparingRebalance' ? [] : Array.from(view?.describeMembers() ?? [], (member) => member.clientId)
    for (const { name, topics } of this.clients)
      if (readers.includes(name)) for (const topic of topics) this.lastReadMs.set(topic, this.trueMs)
    for (const name of NAMES)
      for (let partition = 0; partition < PARTITIONS; partition++) this.checkOffset(name, partition)
    checkOwners([...(view?.describeMembers() ?? [])])
    // A classic group's rebalance is written to the log only when it completes. Until then, only part of the live state
    // can be compared with the replayed state.
    const isComplete = view?.type !== 'classic' || view.state === 'Stable'
    const shards = [this.shard, this.replayed(), this.replayed(compacted(this.log))]
    const [before, after, short] = shards.map((shard) => stateOf(shard, isComplete))
    assert(before === after, `the log of the shard gives another state: ${before} ${after}`)
    assert(before === short, `the compacted log of the shard gives another state: ${before} ${short}`)
  }

  private checkOffset(name: string, partition: number): void {
    const key = `${this.topics.byName(name)?.id}:${partition}`
    const last = this.acknowledged.get(key)?.findLast(({ state }) => state === 'counts')
    const found = offsetIn(this.shard, name, partition)
    if (found === (last?.offset ?? -1)) return
    // The offset may have expired if there has been neither a commit nor a subscriber for a week.
    const sinceMs = Math.max(this.lastReadMs.get(name) ?? 0, last?.atMs ?? 0)
    const isExpired = found === -1 && this.trueMs - sinceMs >= this.config.offsetsRetentionMs
    assert(isExpired, `${name}-${partition} has offset ${found}, not ${last?.offset ?? 'none'}`)
    this.acknowledged.delete(key)
  }
}

/** Simulates compaction: keeps the last committed record of each key, all markers, and open transactions. */
function compacted(log: readonly Entry[]): Entry[] {
  const seen = new Set<string>()
  const outcomes = new Map<number, Entry['ends']>()
  const kept: Entry[] = []
  for (const entry of log.toReversed()) {
    const { key, producerId, ends } = entry
    if (ends !== undefined) outcomes.set(producerId, ends)
    else {
      const outcome = producerId < 0 ? 'commit' : outcomes.get(producerId)
      if (outcome === 'abort' || seen.has(key.join())) continue
      if (outcome === 'commit') seen.add(key.join())
    }
    kept.push(entry)
  }
  return kept.reverse()
}

function offsetIn(shard: GroupShard, name: string, partition: number): number | undefined {
  const found: (number | undefined)[] = []
  const reply = ({ topics }: OffsetFetchResponse): void => void found.push(topics[0]?.partitions[0]?.offset)
  const topics = [{ name, partitions: [partition] }]
  const request = { kind: 'offsetFetch', groupId: GROUP, memberId: null, memberEpoch: -1, topics, reply } as const
  for (const { reply: answer, response } of shard.handle(request, 0).responses) answer(response)
  return found[0]
}

function checkOwners(members: readonly GroupMemberView[]): void {
  const owners = new Map<string, string>()
  for (const { memberId, assigned } of members)
    for (const { topic, partitions } of assigned)
      for (const partition of partitions) {
        const pickPartition = `${topic}-${partition}`
        assert(
          !owners.has(pickPartition),
          `${pickPartition} has two owners: ${owners.get(pickPartition)} and ${memberId}`,
        )
        owners.set(pickPartition, memberId)
      }
}

/** Returns the current and target partitions of each consumer-protocol member. */
function targetsIn(shard: GroupShard): string[] {
  const found: string[] = []
  const reply = ({ members }: DescribeConsumerGroupResponse): void =>
    void found.push(...members.map((member) => JSON.stringify(member)).sort())
  for (const { reply: answer, response } of shard.handle({ kind: 'describeConsumerGroup', groupId: GROUP, reply }, 0)
    .responses)
    answer(response)
  return found
}

function stateOf(shard: GroupShard, withMembers: boolean): string {
  const view = shard.group(GROUP)
  if (view === null) return ''
  const offsets = Array.from(view.offsets(), ({ topic, partition, offset }) => `${topic}-${partition}=${offset}`).sort()
  const members = withMembers ? Array.from(view.describeMembers(), (member) => JSON.stringify(member)).sort() : []
  return [...offsets, ...members, ...targetsIn(shard)].join()
}
