import { Draw, SHARE_STATE_TOPIC } from '@millrace/base'
import type { Client, Producer, ProducerRecord, SentRecord } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import type { GroupModel } from './group-model.ts'
import type { Job, JobLog } from './jobs.ts'
import { DEAD_LETTERS, GROUP, type JobTopic } from './plan.ts'
import type { QueueContext } from './context.ts'

const RETRY_MS = 200
const CALL = { timeoutMs: 5_000 }
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0.01' }
const PRODUCING = { requestTimeoutMs: 2_000, deliveryTimeoutMs: 10_000 }

/** The program that creates, fills and changes the topics. It uses the real client. */
export class JobWriter {
  readonly client: Client
  private readonly context: QueueContext
  private readonly model: GroupModel
  private readonly process: ClientProcess
  private readonly draw: Draw
  private readonly plain: Producer
  private readonly transactional: Producer
  /** The partitions that exist. */
  private readonly logs: JobLog[] = []

  constructor(context: QueueContext, model: GroupModel, process: ClientProcess) {
    this.context = context
    this.model = model
    this.process = process
    this.draw = new Draw(context.env.random.fork('writing'))
    this.client = process.client(TIMEOUTS)
    const compression = this.draw.pick(['none', 'none', 'lz4'] as const)
    this.plain = this.client.producer({ ...PRODUCING, compression, maxBatchBytes: this.draw.pick([600, 16_384]) })
    this.transactional = this.client.producer({ ...PRODUCING, transactionalId: 'writer' })
  }

  /** Creates the topics and configures the group. */
  async prepare(): Promise<void> {
    const { admin } = this.client
    const { plan, jobs } = this.context
    for (const { name, partitions, isCompacted } of plan.topics) {
      await this.create(name, partitions, isCompacted ? COMPACTED : {})
      const { topicId } = await this.retry(() => admin.describeTopic(name, CALL))
      for (let partition = 0; partition < partitions; partition++) this.logs.push(jobs.addLog(name, topicId, partition))
    }
    if (plan.topics.some(({ isTransactional }) => isTransactional))
      await this.retry(() => admin.transactions.fenceProducers(['nobody'], CALL))
    if (plan.deadLetters !== 'none') {
      await this.create(DEAD_LETTERS, 1, { 'errors.deadletterqueue.group.enable': 'true' })
      await this.retry(() => admin.features.update({ 'share.version': 2 }, CALL))
    }
    const changes = {
      'share.auto.offset.reset': plan.from,
      'share.isolation.level': plan.isolation,
      'errors.deadletterqueue.topic.name': plan.deadLetters === 'none' ? '' : DEAD_LETTERS,
      'errors.deadletterqueue.copy.record.enable': String(plan.deadLetters === 'copies'),
    }
    await this.retry(() => admin.configs.alter([{ type: 'group', name: GROUP, changes }], CALL))
  }

  /** Configures the share state topic so that it is compacted during a run. */
  async compactState(): Promise<void> {
    await this.retry(() => this.client.admin.alterTopicConfigs(SHARE_STATE_TOPIC, COMPACTED, CALL))
  }

  /** Writes a few records to a topic, without retries. If `count` is given, writes that many to each partition. */
  async write(topic: JobTopic, count?: number): Promise<void> {
    const { draw } = this
    const all = this.logs.filter((log) => log.topic === topic.name)
    const logs = count !== undefined || draw.chance(50) ? all : [draw.pick(all)]
    const length = count === undefined ? draw.pick([1, 1, 4, 12]) : count * logs.length
    const isInTransaction = topic.isTransactional && draw.chance(85)
    const jobs = Array.from({ length }, (_, at) =>
      this.newJob(topic, logs[at % logs.length] as JobLog, isInTransaction),
    )
    const writing = isInTransaction ? this.transact(jobs) : this.send(jobs, this.plain)
    await writing.catch((error: unknown) => this.context.trace('writer', `is refused: ${String(error)}`))
  }

  async deleteRecords({ name }: JobTopic): Promise<void> {
    const log = this.draw.pick(this.logs.filter(({ topic }) => topic === name))
    const before = Math.max(0, acknowledgedEnd(log) - this.draw.pick([0, 2, 10]))
    log.deletedBelow = Math.max(log.deletedBelow, before)
    // Ignore errors, because a compacted topic rejects DeleteRecords.
    await this.client.admin.deleteRecords(name, log.partition, before, CALL).then(
      () => this.context.count('records deleted under a share group'),
      () => undefined,
    )
  }

  async addPartition({ name }: JobTopic): Promise<void> {
    const { jobs } = this.context
    const logs = jobs.logsOf(name)
    const log = jobs.addLog(name, (logs[0] as JobLog).topicId, logs.length)
    this.model.adding(log)
    await this.retry(() => this.client.admin.createPartitions(name, logs.length + 1, CALL), 'INVALID_PARTITIONS')
    this.logs.push(log)
  }

  /** The end offsets of all partitions. */
  async ends(): Promise<ReadonlyMap<JobLog, number>> {
    const partitions = this.logs.map(({ topic, partition }) => ({ topic, partition }))
    const ends = await this.retry(() => this.client.admin.partitionOffsets(partitions, 'latest', CALL))
    return new Map(this.logs.map((log, at) => [log, Math.max(ends[at] ?? 0, acknowledgedEnd(log))]))
  }

  private async transact(jobs: readonly Job[]): Promise<void> {
    const aborts = this.draw.chance(35)
    await this.transactional.transaction(async (transaction) => {
      await this.send(jobs, transaction)
      await this.process.sleep(this.draw.pick([1, 1, 400]))
      if (aborts) throw new Error('the writer aborts its transaction')
      for (const job of jobs) job.transaction = 'committing'
    })
    for (const job of jobs) job.transaction = 'committed'
  }

  private async send(jobs: readonly Job[], to: { send(record: ProducerRecord): Promise<SentRecord> }): Promise<void> {
    const sendOne = async (job: Job): Promise<void> => {
      const { topic, partition } = job.log
      const value = String(job.id).padEnd(20 + (job.id % 100))
      job.offset = (await to.send({ topic, partition, key: job.key, value })).offset
    }
    await Promise.all(jobs.map(sendOne))
  }

  private newJob({ isCompacted }: JobTopic, log: JobLog, isInTransaction: boolean): Job {
    const { jobs } = this.context
    const isHot = this.draw.chance(50)
    const key = isHot ? `hot-${this.draw.between(1, 2)}` : `key-${jobs.all.length}`
    // Compaction can remove records with a reused key, and records of aborted transactions.
    const isReplaceable =
      isCompacted && (isHot || (isInTransaction && this.context.plan.isolation !== 'read_committed'))
    const job = jobs.add(log, { key, isReplaceable, transaction: isInTransaction ? 'open' : 'committed' })
    this.model.sending(job)
    return job
  }

  private async create(name: string, partitions: number, configs: Record<string, string>): Promise<void> {
    await this.retry(() => this.client.admin.createTopic({ name, partitions, configs }, CALL), 'TOPIC_ALREADY_EXISTS')
  }

  /**
   * Retries a call until it succeeds. `done` names an error code that also counts as success, because it shows that an
   * earlier attempt took effect.
   */
  private async retry<T>(call: () => Promise<T>, done?: string): Promise<T> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (done !== undefined && (error as { readonly codeName?: string }).codeName === done) return undefined as T
        this.context.trace('writer', `is refused: ${String(error)}`)
      }
      await this.process.sleep(RETRY_MS)
    }
  }
}

/** The offset after the last acknowledged record. */
export function acknowledgedEnd({ jobs }: JobLog): number {
  return jobs.reduce((end, { offset }) => Math.max(end, (offset ?? -1) + 1), 0)
}
