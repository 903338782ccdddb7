import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type { CoordinatorRecord, Random, Uuid } from '@millrace/base'
import { ConsumerGroup } from '../../src/consumer/group.ts'
import type { ConsumerRecord } from '../../src/consumer/group-state.ts'
import { isShareRecord } from '../../src/share/group-state.ts'
import { GroupDecisionBuilder } from '../../src/decision.ts'
import { decodeGroupRecord } from '../../src/records/codec.ts'
import type { GroupRecord } from '../../src/records/kinds.ts'
import { TopicNames } from '../../src/regex/topic-names.ts'
import type { GroupsConfig, TopicInfo, TopicsView } from '../../src/config.ts'
import type { ConsumerHeartbeat, ConsumerHeartbeatResponse } from '../../src/requests.ts'
import type { GroupDecision, Rebalance } from '../../src/shard-interface.ts'
import { consumerHeartbeat, type Said as Fields } from '../requests.ts'

export const SESSION_MS = 45_000
export const REBALANCE_MS = 60_000
export const HEARTBEAT_MS = 3000

/** The topics that the coordinator sees. */
export class Topics implements TopicsView {
  version = 1
  private readonly all = new Map<string, TopicInfo>()
  private readonly changes: string[] = []
  private made = 0

  /** Creates a topic, or changes its number of partitions. */
  set(name: string, partitions: number, newId?: Uuid): Uuid {
    const id = this.all.get(name)?.id ?? newId ?? topicId(++this.made)
    this.all.set(name, { id, name, partitions })
    this.changed(name)
    return id
  }

  delete(name: string): void {
    this.all.delete(name)
    this.changed(name)
  }

  private changed(name: string): void {
    this.changes.push(name)
    this.version++
  }

  /** Remembers only the last few changes, so that tests also cover the case of an unknown change history. */
  changedSince(version: number): ReadonlySet<string> | null {
    return this.version - version > 4 ? null : new Set(this.changes.slice(version - 1))
  }

  byName(name: string): TopicInfo | null {
    return this.all.get(name) ?? null
  }

  byId(id: Uuid): TopicInfo | null {
    return [...this.all.values()].find((topic) => topic.id === id) ?? null
  }

  names(): Iterable<string> {
    return this.all.keys()
  }
}

function topicId(number: number): Uuid {
  return `t${String(number).padStart(4, '0')}${ZERO_UUID.slice(5)}`
}

export function groupsConfig(consumer: Partial<GroupsConfig['consumer']> = {}): GroupsConfig {
  return {
    minSessionTimeoutMs: 6000,
    maxSessionTimeoutMs: 1_800_000,
    initialRebalanceDelayMs: 0,
    maxSize: 1000,
    maxMetadataBytes: 4096,
    offsetsRetentionMs: 604_800_000,
    offsetsCheckMs: 600_000,
    consumer: {
      sessionTimeoutMs: SESSION_MS,
      heartbeatIntervalMs: HEARTBEAT_MS,
      maxSize: 100,
      assignmentIntervalMs: 0,
      assignors: ['uniform', 'range'],
      migrationPolicy: 'bidirectional',
      ...consumer,
    },
    share: {
      timesOf: () => ({ sessionTimeoutMs: SESSION_MS, heartbeatIntervalMs: HEARTBEAT_MS }),
      maxSize: 100,
      states: { isAvailable: () => false, change: () => {} },
    },
  }
}

function isConsumerRecord(record: GroupRecord): record is ConsumerRecord {
  return record.name !== 'offsetCommit' && record.name !== 'groupMetadata' && !isShareRecord(record)
}

function counting(): Random {
  let next = 0
  const random: Random = {
    uint32: () => ++next,
    below: (n) => ++next % n,
    fill: (into) => into.fill(++next & 0xff),
    fork: () => random,
  }
  return random
}

/** The fields of a heartbeat. Omitted fields are sent as unchanged. */
type Said = Fields<ConsumerHeartbeat>

/** The identity of a member in an offset commit. */
export function claim(memberId: string, generation: number) {
  return { memberId, generation, knowsMemberEpochs: true }
}

/** Runs a consumer group and keeps its encoded records in a log, so that a test can reload the group. */
export class GroupHarness {
  readonly topics = new Topics()
  readonly config: GroupsConfig
  readonly log: CoordinatorRecord[] = []
  /** The records of the last call. */
  records: GroupRecord[] = []
  rebalances: Rebalance[] = []
  group: ConsumerGroup
  nowMs = 1_000_000

  constructor(consumer: Partial<GroupsConfig['consumer']> = {}) {
    this.config = groupsConfig(consumer)
    this.group = this.fresh()
  }

  private fresh(): ConsumerGroup {
    const { config, topics } = this
    return new ConsumerGroup({ config, topics, random: counting(), names: new TopicNames(topics) }, 'g')
  }

  private turn(act: (out: GroupDecisionBuilder) => void): GroupDecision {
    this.records = []
    const out = new GroupDecisionBuilder((record) => {
      this.records.push(record)
      if (isConsumerRecord(record)) this.group.replay(record)
    })
    act(out)
    this.group.checkInvariants()
    this.log.push(...out.records)
    this.rebalances.push(...out.rebalances)
    return out
  }

  say(said: Said): ConsumerHeartbeatResponse {
    const answers: ConsumerHeartbeatResponse[] = []
    const request = consumerHeartbeat(said)((response) => answers.push(response))
    const outcome = this.turn((out) => this.group.heartbeat(request, this.nowMs, out))
    for (const { id, reply, response } of outcome.responses) {
      if (id !== 'g') throw new Error(`a response for group ${id}`)
      reply(response)
    }
    if (answers.length !== 1) throw new Error(`the heartbeat got ${answers.length} responses`)
    return answers[0] as ConsumerHeartbeatResponse
  }

  join(memberId: string, topicNames: readonly string[], more: Said = {}): ConsumerHeartbeatResponse {
    return this.say({ memberId, topicNames, rebalanceTimeoutMs: REBALANCE_MS, owned: [], ...more })
  }

  tick(afterMs = 0): void {
    this.nowMs += afterMs
    this.turn((out) => this.group.tick(this.nowMs, out))
  }

  lookAtTopics(): void {
    this.turn((out) => this.group.topicsChanged(this.nowMs, out))
  }

  remove(): void {
    this.turn((out) => this.group.writeTombstones(out))
  }

  /** Loads the group from the log, as a new coordinator does. */
  reload(): void {
    this.group = this.fresh()
    for (const { key, value } of this.log) {
      const record = decodeGroupRecord(key, value)
      if (record === null || !isConsumerRecord(record)) throw new Error('a record of another group type')
      this.group.replay(record)
    }
    this.group.loaded(this.nowMs)
  }

  /** The current and the target assignment of each member, by topic name. */
  assignments(): Record<string, string> {
    return Object.fromEntries(
      this.group
        .describe()
        .members.map(({ memberId, assignment }) => [
          memberId,
          assignment.map(({ topic, partitions }) => `${topic}:${partitions.join()}`).join(' '),
        ]),
    )
  }
}

/** A consumer that revokes partitions immediately and then confirms the revocation. */
export class Consumer {
  readonly memberId: string
  private readonly harness: GroupHarness
  private readonly facts: Said
  epoch = 0
  owned: readonly { readonly topicId: Uuid; readonly partitions: readonly number[] }[] = []
  last: ConsumerHeartbeatResponse | null = null

  constructor(harness: GroupHarness, memberId: string, topicNames: readonly string[], more: Said = {}) {
    this.harness = harness
    this.memberId = memberId
    this.facts = { topicNames, rebalanceTimeoutMs: REBALANCE_MS, ...more }
  }

  /** Sends a heartbeat with all fields. If the member is fenced, it gives up all partitions. */
  beat(): ConsumerHeartbeatResponse {
    const { memberId, owned } = this
    const response = this.harness.say({ ...this.facts, memberId, memberEpoch: this.epoch, owned })
    this.take(response)
    return response
  }

  /** Sends a heartbeat without the fields that have not changed. */
  shortBeat(): ConsumerHeartbeatResponse {
    const { memberId, epoch } = this
    const instanceId = this.facts.instanceId ?? null
    const response = this.harness.say({ memberId, memberEpoch: epoch, instanceId })
    this.take(response)
    return response
  }

  take(response: ConsumerHeartbeatResponse): void {
    this.last = response
    if (response.error === ErrorCode.NONE) {
      this.epoch = response.memberEpoch
      if (response.assignment !== null) this.owned = response.assignment
    } else if (
      response.error === ErrorCode.FENCED_MEMBER_EPOCH ||
      response.error === ErrorCode.UNKNOWN_MEMBER_ID ||
      response.error === ErrorCode.GROUP_ID_NOT_FOUND
    ) {
      this.epoch = 0
      this.owned = []
    }
  }

  get partitions(): number {
    return this.owned.reduce((sum, { partitions }) => sum + partitions.length, 0)
  }
}
