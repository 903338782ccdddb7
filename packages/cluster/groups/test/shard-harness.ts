import { assert, ErrorCode } from '@millrace/base'
import type { CoordinatorRecord, Uuid } from '@millrace/base'
import { createGroupShard } from '../src/index.ts'
import { decodeWithHeaders } from '../src/records/headers.ts'
import type {
  ConsumerHeartbeat,
  ConsumerHeartbeatResponse,
  GroupRecord,
  GroupRequest,
  GroupShard,
  GroupsConfig,
  HeartbeatResponse,
  JoinGroup,
  JoinGroupResponse,
  LeaveGroup,
  LeaveGroupResponse,
  OffsetCommit,
  OffsetCommitResponse,
  OffsetFetchResponse,
  GroupDecision,
  Rebalance,
  SyncGroupResponse,
} from './shapes.ts'
import { groupsConfig, Topics } from './consumer/harness.ts'
import { assignment } from './consumer-bytes.ts'
import {
  consumerHeartbeat,
  heartbeat,
  joinGroup,
  leaveGroup,
  offsetCommit,
  REBALANCE_MS,
  type Said,
  syncGroup,
} from './requests.ts'
import { SeededRandom } from '../../runtime/src/random.ts'

/** A request and its responses. */
export interface Asked<R> {
  readonly answers: R[]
  /** The only response. */
  readonly response: R
  readonly waits: boolean
}

/** A shard with a log and a manual clock. */
export class ShardHarness {
  readonly topics = new Topics()
  readonly config: GroupsConfig
  /** All records so far, encoded. */
  readonly log: CoordinatorRecord[] = []
  rebalances: Rebalance[] = []
  /** The records written by the last call. */
  records: GroupRecord[] = []
  shard: GroupShard
  nowMs = 1_000_000
  /** How far the wall clock is ahead of `nowMs`. */
  wrongMs = 0
  /** Each coordinator has its own seed, so that member ids do not repeat. */
  private seed: number

  constructor(config: Partial<GroupsConfig> = {}, seed = 1) {
    this.config = { ...groupsConfig(), ...config }
    this.seed = seed
    this.shard = createGroupShard(this.config, this.topics, new SeededRandom(`${seed}`))
    this.took(this.shard.loaded(this.nowMs, this.latestMs))
  }

  get wallMs(): number {
    return this.nowMs + this.wrongMs
  }

  /** The later of the two clocks. As in a real broker, timestamps use the later clock and expiry uses the earlier. */
  private get latestMs(): number {
    return Math.max(this.nowMs, this.wallMs)
  }

  ask<R>(request: (reply: (response: R) => void) => GroupRequest): Asked<R> {
    const answers: R[] = []
    this.took(
      this.shard.handle(
        request((response) => void answers.push(response)),
        this.nowMs,
        this.latestMs,
      ),
    )
    return {
      answers,
      get response(): R {
        assert(answers.length === 1, `${answers.length} responses`)
        return answers[0] as R
      },
      get waits(): boolean {
        return answers.length === 0
      },
    }
  }

  took(outcome: GroupDecision): void {
    this.shard.checkInvariants?.()
    this.records = outcome.records.map((encoded) => {
      const record = decodeWithHeaders(encoded)
      assert(record !== null, 'unknown record type')
      return record
    })
    this.log.push(...outcome.records)
    this.rebalances.push(...outcome.rebalances)
    for (const { reply, response } of outcome.responses) (reply as (response: unknown) => void)(response)
  }

  /** Advances the clock and calls `tick` whenever it is due. */
  advance(ms: number): void {
    const untilMs = this.nowMs + ms
    for (let turns = 0; this.shard.nextDueMs <= untilMs; turns++) {
      assert(turns < 10_000, 'tick is always due')
      this.nowMs = Math.max(this.nowMs, this.shard.nextDueMs)
      this.took(this.shard.tick(this.nowMs, this.latestMs, Math.min(this.nowMs, this.wallMs)))
    }
    this.nowMs = untilMs
  }

  /** Loads a new shard from the log. */
  reload(log: readonly CoordinatorRecord[] = this.log): void {
    this.shard = replayed(this.config, this.topics, log, ++this.seed)
    this.took(this.shard.loaded(this.nowMs, this.latestMs))
  }

  join(said: Said<JoinGroup> & { readonly topics?: readonly string[] } = {}): Asked<JoinGroupResponse> {
    return this.ask(joinGroup(said))
  }

  /** Joins like a client, which first requests a member id. */
  joinNew(said: Said<JoinGroup> & { readonly topics?: readonly string[] } = {}): Asked<JoinGroupResponse> {
    if (said.groupInstanceId !== undefined) return this.join(said)
    const { memberId } = this.join(said).response
    return this.join({ ...said, memberId })
  }

  sync(
    member: { readonly memberId: string; readonly generation: number; readonly groupInstanceId?: string | null },
    assignments: Readonly<Record<string, Uint8Array>> = {},
    said: { readonly protocolType?: string | null; readonly protocolName?: string | null } = {},
  ): Asked<SyncGroupResponse> {
    const all = Object.entries(assignments).map(([memberId, assignment]) => ({ memberId, assignment }))
    const { memberId, generation, groupInstanceId = null } = member
    return this.ask(syncGroup({ memberId, generation, groupInstanceId, ...said, assignments: all }))
  }

  heartbeat(member: {
    readonly memberId: string
    readonly generation: number
    readonly groupInstanceId?: string | null
    readonly groupId?: string
  }): ErrorCode {
    return this.ask<HeartbeatResponse>(heartbeat(member)).response.error
  }

  leave(...members: readonly Partial<LeaveGroup['members'][number]>[]): LeaveGroupResponse {
    return this.ask<LeaveGroupResponse>(leaveGroup('g', ...members)).response
  }

  /** A heartbeat of the consumer protocol. Epoch 0 joins, -1 leaves. */
  beat(memberId: string, memberEpoch = 0, said: Said<ConsumerHeartbeat> = {}): ConsumerHeartbeatResponse {
    const first = { rebalanceTimeoutMs: REBALANCE_MS, topicNames: ['t'], owned: [] }
    const client = { clientId: 'modern', clientHost: '/10.0.0.2' }
    const request = { memberId, memberEpoch, ...(memberEpoch === 0 && first), ...client, ...said }
    return this.ask<ConsumerHeartbeatResponse>(consumerHeartbeat(request)).response
  }

  /** Commits offsets by topic and partition. Returns the error codes in the same order. */
  commit(offsets: Readonly<Record<string, number>>, said: Said<OffsetCommit> = {}): ErrorCode[] {
    const topics = Object.entries(offsets).map(([at, offset]) => {
      const [name = '', partition] = at.split(':')
      const id: Uuid = this.topics.byName(name)?.id ?? NO_ID
      return { name, id, partitions: [{ partition: Number(partition), offset, leaderEpoch: 3, metadata: 'm' }] }
    })
    const asked = this.ask<OffsetCommitResponse>(offsetCommit({ topics, ...said }))
    return asked.response.topics.flatMap(({ partitions }) => partitions.map(({ error }) => error))
  }

  /** The committed offsets by topic and partition; -1 when there is none. */
  fetch(ats: readonly string[] | null = null, groupId = 'g'): Record<string, number> {
    const topics =
      ats === null ? null : ats.map((at) => ({ name: at.split(':')[0] ?? '', partitions: [Number(at.split(':')[1])] }))
    const asked = this.ask<OffsetFetchResponse>((reply) => ({
      kind: 'offsetFetch',
      groupId,
      memberId: null,
      memberEpoch: -1,
      topics,
      reply,
    }))
    assert(asked.response.error === ErrorCode.NONE, 'the fetch failed')
    return Object.fromEntries(
      asked.response.topics.flatMap(({ name, partitions }) =>
        partitions.map(({ partition, offset }) => [`${name}:${partition}`, offset]),
      ),
    )
  }

  /** Creates a stable group of the given size, and returns the members' JoinGroup responses, the leader's first. */
  stable(members: number, said: Said<JoinGroup> = {}): JoinGroupResponse[] {
    const joins = Array.from({ length: members }, () => this.joinNew(said))
    this.advance(this.config.initialRebalanceDelayMs * (members + 1))
    // Members that were answered before the others joined must join again.
    for (let round = 0; joins.some(({ waits }) => waits); round++) {
      assert(round < members + 2, 'the rebalance does not complete')
      for (const [at, asked] of joins.entries())
        if (!asked.waits) joins[at] = this.join({ ...said, memberId: asked.response.memberId })
    }
    const joined = joins.map(({ response }) => response)
    joined.sort((a, b) => Number(b.memberId === b.leader) - Number(a.memberId === a.leader))
    const all = Object.fromEntries(joined.map(({ memberId }, at) => [memberId, assignment({ t: [at] })]))
    for (const member of joined.toReversed()) this.sync(member, member.memberId === member.leader ? all : {})
    return joined
  }

  get state(): string {
    return this.shard.group('g')?.state ?? 'none'
  }
}

const NO_ID: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA'

export function replayed(
  config: GroupsConfig,
  topics: Topics,
  log: readonly CoordinatorRecord[],
  seed: number,
): GroupShard {
  const shard = createGroupShard(config, topics, new SeededRandom(`${seed}`))
  for (const { key, value, headers } of log) shard.replay(key, value, -1, headers)
  return shard
}

/** The log after compaction: the last record of each key, in the order of writing. */
export function compacted(log: readonly CoordinatorRecord[]): CoordinatorRecord[] {
  const last = new Map<string, CoordinatorRecord>()
  for (const record of log) {
    const key = record.key.join()
    last.delete(key)
    last.set(key, record)
  }
  return [...last.values()]
}
