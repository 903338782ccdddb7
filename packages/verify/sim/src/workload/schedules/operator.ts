import { ErrorCode, scheduleTopicConfigs } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError, type NewTopic } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { ScheduleLedger } from './ledger.ts'
import {
  DEAD_LETTER_TOPIC,
  MAX_MESSAGE_BYTES,
  type OperatorStep,
  SCHEDULE_TOPIC,
  type SchedulesPlan,
  TARGET,
  TARGET_PARTITIONS,
} from './plan.ts'

const RETRY_MS = 300
const TARGET_CONFIGS = {
  'max.message.bytes': String(MAX_MESSAGE_BYTES),
  // The operator may make the target a compacted topic. This huge lag keeps compaction from removing anything, because
  // the checks need every record.
  'min.compaction.lag.ms': String(1e15),
}

export interface ScheduleOperatorDeps {
  readonly plan: SchedulesPlan
  readonly process: ClientProcess
  readonly ledger: ScheduleLedger
  readonly trace: (text: string) => void
}

/** Administers and reads the topics of a run with scheduled records. */
export class ScheduleOperator {
  /** The most recent failure, which is reported if a call never succeeds. */
  failure = 'no call has failed'
  private readonly deps: ScheduleOperatorDeps
  private readonly client: Client
  private readonly compaction: Readonly<Record<string, string>>
  private codecSwitches = 0

  constructor(deps: ScheduleOperatorDeps) {
    this.deps = deps
    this.client = deps.process.client({ ...TIMEOUTS, retryTimeoutMs: 4_000 })
    this.compaction = {
      'segment.ms': '700',
      'min.cleanable.dirty.ratio': '0',
      'delete.retention.ms': String(deps.plan.tombstoneMs),
    }
  }

  async createTopics(): Promise<void> {
    const { replicas } = this.deps.plan
    await this.create({ name: TARGET, partitions: TARGET_PARTITIONS, configs: TARGET_CONFIGS })
    const configs = { ...scheduleTopicConfigs(MAX_MESSAGE_BYTES), ...this.compaction }
    if (replicas !== null) await this.create({ name: SCHEDULE_TOPIC, assignments: [replicas], configs })
  }

  /** Configures small segments for the schedule topic. This is needed only if the topic was auto-created by a send. */
  async configureSchedule(): Promise<void> {
    if (this.deps.plan.replicas !== null) return
    await this.retry(() => this.client.admin.alterTopicConfigs(SCHEDULE_TOPIC, this.compaction))
  }

  /** Tries a step once. */
  async perform(kind: OperatorStep['kind']): Promise<void> {
    const { trace } = this.deps
    trace(kind)
    const steps = {
      'move-leader': () => this.moveLeader(),
      'switch-codec': () => this.switchCodec(),
      'compact-target': () => this.compactTarget(),
    }
    await steps[kind]().catch((error: unknown) => trace(`${kind} fails: ${String(error)}`))
  }

  /** Waits until no record due before `endMs` is still pending, and returns the schedule topic's records. */
  awaitDrained(endMs: number): Promise<readonly ConsumedRecord[]> {
    const { ledger } = this.deps
    return this.retry(async () => {
      const records = await this.read(SCHEDULE_TOPIC)
      const latest = new Map(records.map((record) => [Buffer.from(record.key ?? []).toString(), record]))
      for (const [id, record] of latest)
        if (record.value !== null && ledger.find(record).content.dueMs < endMs)
          throw new Error(`${id} still waits at offset ${record.offset}`)
      return records
    })
  }

  /** The committed records of the target and its dead letter topic. */
  readDelivered(): Promise<readonly ConsumedRecord[]> {
    return this.retry(async () => {
      const hasDeadLetters = (await this.client.admin.listTopics()).some(({ name }) => name === DEAD_LETTER_TOPIC)
      return [...(await this.read(TARGET)), ...(hasDeadLetters ? await this.read(DEAD_LETTER_TOPIC) : [])]
    })
  }

  /** Reads a target uncommitted, which must show no aborted delivery. Rejects if the topic has an open transaction. */
  private async read(topic: string): Promise<ConsumedRecord[]> {
    const { client } = this
    const ends = await client.admin.topicOffsets(topic, 'latest')
    const stable = await client.admin.topicOffsets(topic, 'last-stable')
    if (ends.includes(null) || stable.join() !== ends.join())
      throw new Error(`the last stable offsets of ${topic} are ${stable.join()}, not ${ends.join()}`)
    // The programs abort some of their schedules, which stay in the schedule topic until compaction removes them.
    const committedOnly = topic === SCHEDULE_TOPIC
    const consumer = client.consumer({ assign: [{ topic, from: 'earliest' }], until: 'end', committedOnly })
    const records: ConsumedRecord[] = []
    for await (const record of consumer) records.push(record)
    return records
  }

  private async moveLeader(): Promise<void> {
    const { admin } = this.client
    const [partition] = (await admin.describeTopic(SCHEDULE_TOPIC)).partitions
    if (partition === undefined) return
    const { replicas, leader } = partition
    const next = replicas.indexOf(leader) + 1
    await admin.reassign(SCHEDULE_TOPIC, [
      { partition: 0, replicas: [...replicas.slice(next), ...replicas.slice(0, next)] },
    ])
    await admin.electLeaders('preferred', [{ topic: SCHEDULE_TOPIC, partition: 0 }])
  }

  private async switchCodec(): Promise<void> {
    const codec = this.codecSwitches++ % 2 === 0 ? 'uncompressed' : 'producer'
    await this.client.admin.alterTopicConfigs(TARGET, { 'compression.type': codec })
  }

  private async compactTarget(): Promise<void> {
    this.deps.ledger.mayBeCompacted = true
    await this.client.admin.alterTopicConfigs(TARGET, { 'cleanup.policy': 'compact' })
  }

  private create(topic: NewTopic): Promise<void> {
    return this.retry(() =>
      this.client.admin.createTopic(topic).catch((error: unknown) => {
        if (!(error instanceof KafkaError) || error.code !== ErrorCode.TOPIC_ALREADY_EXISTS) throw error
      }),
    )
  }

  private async retry<T>(call: () => Promise<T>): Promise<T> {
    const { process, trace } = this.deps
    for (;;)
      try {
        return await call()
      } catch (error) {
        trace((this.failure = String(error)))
        await process.sleep(RETRY_MS)
      }
  }
}
