import { Draw } from '@millrace/base'
import type { Client, Producer, ProducerRecord, SentRecord } from '@millrace/client'
import { ClientProcess } from '../programs/client-process.ts'
import { Log, type Schema, type Written } from './logs.ts'
import { TIMEOUTS } from './member.ts'
import { BATCH_BYTES, GROUP, replicasOf, RESULTS, type SourcePlan } from './plan.ts'
import type { ConsumersContext } from './context.ts'

const RETRY_MS = 200
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '500', 'min.cleanable.dirty.ratio': '0.01' }
const UNCLEAN = { 'min.insync.replicas': '1', 'unclean.leader.election.enable': 'true' }
const PRODUCING = { maxBatchBytes: BATCH_BYTES, requestTimeoutMs: 2_000 }

/** The process that creates and fills the topics and reads the results. Its operations run one at a time. */
export class Writer {
  readonly process: ClientProcess
  private readonly context: ConsumersContext
  private readonly draw: Draw
  private client: Client
  private producers: { readonly plain: Producer; readonly transactional: Producer }
  private last: Promise<unknown> = Promise.resolve()

  constructor(context: ConsumersContext) {
    const { env, bootstrap } = context
    this.context = context
    this.draw = new Draw(env.random.fork('writing'))
    this.process = new ClientProcess({
      env,
      // Avoid the faulty node, because the writer is not under test.
      bootstrap: bootstrap.filter((_, at) => at + 1 !== context.plan.fault?.node),
      epochMs: context.epochMs,
      host: 'writer',
      name: 'writer',
      errorsPer1000: () => 0,
      trace: (text) => context.trace('writer', text),
      connecting: () => undefined,
    })
    this.client = this.process.client(TIMEOUTS)
    this.producers = this.newProducers()
  }

  /** Runs `work` after all previously queued work. */
  enqueue<T>(work: () => Promise<T>): Promise<T> {
    const result = this.last.then(() => this.process.run(work))
    this.last = result
    return result
  }

  /** Creates all topics up front, including the internal topics, whose creation needs all nodes. */
  async prepare(): Promise<void> {
    const { topics, members, from } = this.context.plan
    for (const topic of topics) await this.create(topic, from === 'latest' ? null : 0)
    await this.create({ name: RESULTS, partitions: 1, isCompacted: false }, 0)
    await this.committed()
    if (members[0]?.reads === 'transactions' || topics.some(({ isTransactional }) => isTransactional))
      await this.retry(() => this.client.admin.transactions.fenceProducers(['nobody']))
    for (const topic of topics) await this.write(this.logsOf(topic), topic.backlog)
  }

  /** Writes a few records. For some topics, also writes an aborted transaction. */
  async writeSome(topic: SourcePlan): Promise<void> {
    const logs = this.logsOf(topic)
    const some = this.draw.chance(50) ? logs : [this.draw.pick(logs)]
    if (topic.isTransactional && this.draw.chance(30)) await this.abort(some)
    await this.write(some, this.draw.pick([1, 6, 20]))
  }

  /** Writes `count` records round-robin to these partitions of one topic, and waits for the acknowledgements. */
  async write(logs: readonly Log[], count: number, schema?: Schema): Promise<void> {
    if (count === 0) return
    const { isTransactional } = this.planOf(logs[0] as Log)
    const { plain, transactional } = this.producers
    await this.retry(async () => {
      const written = Array.from({ length: count }, (_, at) => this.newRecord(logs[at % logs.length] as Log, schema))
      const records = written.map((entry) => this.encode(entry))
      const sent = await (isTransactional
        ? transactional.transaction((transaction) => Promise.all(records.map((record) => transaction.send(record))))
        : Promise.all(records.map((record) => plain.send(record))))
      written.forEach((entry, at) => (entry.offset = (sent[at] as SentRecord).offset))
    })
    for (const log of logs) this.context.logs.check(log)
  }

  async recreate(topic: SourcePlan): Promise<void> {
    const logs = this.logsOf(topic)
    const { topicId } = logs[0] as Log
    this.context.trace('writer', `deletes ${topic.name}`)
    this.context.count('topic created again')
    for (const log of logs) log.isDeleted = true
    await this.retry(() => this.client.admin.deleteTopic({ topicId }), 'UNKNOWN_TOPIC_ID')
    await this.process.sleep(this.draw.pick([1, 300]))
    // Use a new client, which has no cached state of the deleted topic.
    await this.client.close({ timeoutMs: 0 })
    this.client = this.process.client(TIMEOUTS)
    this.producers = this.newProducers()
    await this.create(topic, 0, topicId)
    await this.write(this.logsOf(topic), this.draw.pick([4, 40]))
  }

  /** Removes all members from the group. */
  async removeMembers(): Promise<void> {
    await this.client.admin.groups.removeMembers(GROUP, undefined, { timeoutMs: 1_000 }).catch(() => undefined)
  }

  /** Fetches the group's committed offsets, and returns a lookup function for them. */
  async committed(): Promise<(log: Log) => number> {
    const offsets = (await this.retry(() => this.client.admin.groups.offsets(GROUP))) ?? []
    return ({ topicPartition }) =>
      offsets.find(({ topic, partition }) => topic === topicPartition.topic && partition === topicPartition.partition)
        ?.offset ?? 0
  }

  /** Reads the dead letters and committed results, and maps each to its input record. Duplicates are kept. */
  async results(): Promise<readonly Written[]> {
    const results: Written[] = []
    for await (const { value } of this.client.consumer({ assign: [{ topic: RESULTS }], until: 'end' }))
      results.push(this.context.logs.of(value))
    return results
  }

  logsOf({ name }: SourcePlan): readonly Log[] {
    return this.context.logs.living.filter(({ topicPartition }) => topicPartition.topic === name)
  }

  private planOf({ topicPartition }: Log): SourcePlan {
    return this.context.plan.topics.find(({ name }) => name === topicPartition.topic) as SourcePlan
  }

  private newProducers(): Writer['producers'] {
    return {
      plain: this.client.producer(PRODUCING),
      transactional: this.client.producer({ ...PRODUCING, transactionalId: 'writer' }),
    }
  }

  private async create(
    { name, partitions, isCompacted }: Pick<SourcePlan, 'name' | 'partitions' | 'isCompacted'>,
    start: number | null,
    deletedId?: string,
  ): Promise<void> {
    const { admin } = this.client
    const { fault, topics } = this.context.plan
    const topic =
      fault?.kind === 'unclean-election' && name === topics[0]?.name
        ? { name, assignments: Array.from({ length: partitions }, () => replicasOf(fault)), configs: UNCLEAN }
        : { name, partitions, configs: isCompacted ? COMPACTED : {} }
    await this.retry(() => admin.createTopic(topic), 'TOPIC_ALREADY_EXISTS')
    await this.retry(async () => {
      const { topicId } = await admin.describeTopic(name)
      if (topicId === deletedId) throw new Error(`the broker still has the old ${name}`)
      if (name === RESULTS) return
      for (let partition = 0; partition < partitions; partition++)
        this.context.logs.add(new Log({ topic: name, partition }, topicId, start))
    })
  }

  private async abort(logs: readonly Log[]): Promise<void> {
    const aborting = this.producers.transactional.transaction(async (transaction) => {
      await transaction.sendAll(logs.map((log) => this.encode(this.newRecord(log))))
      throw new Error('the writer changes its mind')
    })
    await aborting.catch(() => undefined)
  }

  private newRecord(log: Log, given?: Schema): Written {
    const { records } = this.context.logs
    const key = this.draw.chance(40) ? `hot-${this.draw.between(1, 2)}` : `key-${records.length}`
    const schema = given ?? this.draw.weighted<Schema>({ cached: 95, loaded: 3, unknown: 2 })
    if (this.planOf(log).isCompacted) for (const earlier of log.records) earlier.isReplaced ||= earlier.key === key
    const record: Written = { id: records.length, log, key, schema, offset: null, isReplaced: false, outcome: 'none' }
    records.push(record)
    log.records.push(record)
    return record
  }

  private encode({ id, log, key }: Written): ProducerRecord {
    return { ...log.topicPartition, key, value: String(id).padEnd(this.draw.between(50, 250)) }
  }

  /**
   * Retries a call until it succeeds. If the call fails with the error code `done`, an earlier attempt has already
   * succeeded, and the result is null.
   */
  private async retry<T>(call: () => Promise<T>, done?: string): Promise<T | null> {
    for (;;) {
      try {
        return await call()
      } catch (error) {
        if (done !== undefined && (error as { readonly codeName?: string }).codeName === done) return null
        this.context.trace('writer', `is refused: ${String(error)}`)
      }
      await this.process.sleep(RETRY_MS)
    }
  }
}
