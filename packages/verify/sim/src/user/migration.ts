import type { Draw } from '@millrace/base'
import { type Client, type NewTopic, type ProducerRecord, text } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { movedTopics, promote, startMove } from '@millrace/migration'
import type { MigrationPlan } from '../run/scenarios/migration-plan.ts'
import type { SimulatedCluster, SimulatedProcess } from './user-workload.ts'

const PARTITIONS = 2
const KEYS = 3
const PAUSE_MS = 200
/** A wait that is long enough for the migration to poll the source's groups again. */
export const LOOKED_MS = 12_000

/** The steps of an application that migrates a topic. Each step is retried until it succeeds. */
export class Migration {
  readonly draw: Draw
  readonly mover: SimulatedProcess
  readonly client: Client
  readonly cluster: SimulatedCluster
  readonly source: string
  readonly copy: string
  readonly isCompacted: boolean
  /**
   * The producer for both the source and the mirror. It keeps its producer ID, like an application that cuts over
   * without a restart.
   */
  readonly producer
  private readonly transactional
  private readonly prefix: string
  /** The records that the mirror topic has acknowledged to the producer, by partition and offset. */
  private readonly acked = new Map<string, string>()
  /** The values written in transactions that the program aborted. */
  private readonly aborted = new Set<unknown>()
  private ends: readonly number[] = []
  private sent = 0

  constructor(
    { draw, mover, client, cluster }: Pick<Migration, 'draw' | 'mover' | 'client' | 'cluster'>,
    plan: MigrationPlan,
  ) {
    this.source = plan.source
    this.copy = plan.copy
    this.prefix = plan.prefix
    this.isCompacted = plan.isCompacted
    this.draw = draw
    this.mover = mover
    this.client = client
    this.cluster = cluster
    this.producer = client.producer({ deliveryTimeoutMs: 120_000 })
    this.transactional = draw.chance(60) ? client.producer({ transactionalId: 'mover' }) : null
  }

  /** Starts mirroring. Pass a different prefix to create a second mirror of the same topic. */
  async begin(prefix = this.prefix): Promise<void> {
    const { client } = this
    await this.until('the copy exists', async () => {
      const { created, known } = await startMove(client, client, { topics: [this.source], prefix })
      return created.length + known.length > 0
    })
  }

  async write(topic: string, records: number, pauseMs?: number): Promise<void> {
    const { draw, mover } = this
    for (let left = records; left > 0;) {
      const count = Math.min(left, draw.pick(this.isCompacted ? [1, 8, 16] : [1, 1, 2, 8]))
      left -= count
      const batch = Array.from({ length: count }, () => this.record(topic))
      if (this.transactional !== null && draw.chance(30)) await this.inTransaction(batch)
      else await this.send(topic, batch)
      await mover.sleep(pauseMs ?? draw.pick([0, 10, 300]))
    }
  }

  /** Writes one record to each partition, outside of transactions. */
  async writeToEach(topic: string): Promise<void> {
    await this.send(
      topic,
      allPartitions(topic).map((topicPartition) => ({ ...this.record(topic, { isKept: true }), ...topicPartition })),
    )
  }

  private async send(topic: string, records: readonly ProducerRecord[]): Promise<void> {
    // A failed send may still be in the log.
    const results = await Promise.allSettled(records.map((record) => this.producer.send(record)))
    for (const [at, result] of results.entries())
      if (result.status === 'fulfilled' && topic === this.copy)
        this.acked.set(`${result.value.partition}/${result.value.offset}`, records[at]?.value as string)
  }

  private async inTransaction(batch: readonly ProducerRecord[]): Promise<void> {
    const isAborted = this.draw.chance(40)
    if (isAborted) for (const { value } of batch) this.aborted.add(value)
    await this.transactional
      ?.transaction(async (transaction) => {
        await transaction.sendAll(batch)
        if (isAborted) throw new Error('changed my mind')
      })
      .catch(() => undefined)
  }

  /** Draws a record. If the source is compacted, most records overwrite or delete an existing key. */
  private record(topic: string, { isKept = false } = {}): ProducerRecord {
    const { draw } = this
    const record = { topic, partition: draw.between(0, PARTITIONS - 1), value: `value ${++this.sent}` }
    if (!this.isCompacted) return record
    if (isKept || topic !== this.source || draw.chance(25)) return { ...record, key: record.value }
    return { ...record, key: `key ${draw.between(1, KEYS)}`, ...(draw.chance(10) ? { value: null } : {}) }
  }

  async deleteSome(howMany: 'any' | 'all' = 'any'): Promise<void> {
    const { client, draw } = this
    await this.retry('records are deleted', async () => {
      const { latest } = await client.admin.offsets(this.source, 0)
      await client.admin.deleteRecords(this.source, 0, howMany === 'all' ? latest : draw.between(0, latest))
    })
  }

  /**
   * Promotes the mirror, retrying until it has every record. If a program is still writing when the promotion starts,
   * pass that program's promise as `forgotten`. Set `isWritten` if the program writes to the mirror instead of the
   * source.
   */
  async promote(quietMs: number, forgotten: Promise<void> | null, { isWritten = false } = {}): Promise<void> {
    const { client, mover } = this
    await this.until('the copy is promoted', async () => {
      const topics = await movedTopics(client)
      if (topics.some(({ isPromoted }) => isPromoted)) return true
      await promote(client, client, { topics: [this.copy], quietMs, sleep: (ms) => mover.sleep(ms) })
      return false
    })
    // Any record written to the source after the promotion would be lost.
    const ends = await this.listOffsets(this.source)
    await forgotten
    const last = await this.listOffsets(this.source)
    if (last.some((end, at) => end !== ends[at])) fail('the copy was promoted while a program wrote to the source')
    const own = await this.listOffsets(this.copy)
    if (last.some((end, at) => end !== own[at] && !(isWritten && end < (own[at] ?? 0))))
      fail(`the copy was promoted at ${own.join()}, not at ${last.join()}`)
    this.ends = last
  }

  limitSpeed(bytesPerSecond: string | null): Promise<void> {
    const changes = { 'migration.max.bytes.per.second': bytesPerSecond }
    return this.retry('the speed is set', () => this.client.admin.configs.alter([{ type: 'broker', changes }]))
  }

  async caughtUp(): Promise<void> {
    await this.until('the copy is complete', async () => {
      const [source, copy] = await Promise.all([this.listOffsets(this.source), this.listOffsets(this.copy)])
      return source.every((end, at) => end === copy[at])
    })
  }

  /**
   * Checks that a `read_committed` consumer reaches the end of the mirror and sees the same records as in the source.
   * Call this before the promotion, while nothing is being written.
   */
  async compareViews(): Promise<void> {
    const { source, copy } = this
    const same = async (one: Promise<readonly number[]>, other: typeof one): Promise<boolean> =>
      String(await one) === String(await other)
    await this.until('the transactions of the source end', () =>
      same(this.listOffsets(source, 'last-stable'), this.listOffsets(source)),
    )
    await this.caughtUp()
    await this.until('both sides begin at the same offsets', () =>
      same(this.listOffsets(source, 'earliest'), this.listOffsets(copy, 'earliest')),
    )
    await this.mover.sleep(2_000)
    if (!(await same(this.listOffsets(copy, 'last-stable'), this.listOffsets(copy))))
      fail('read_committed consumers of the copy make no progress')
    const [theirs, ours] = [await this.read(source, true), await this.read(copy, true)]
    for (const position of new Set([...theirs.keys(), ...ours.keys()]))
      if (theirs.get(position) !== ours.get(position))
        fail(
          `a consumer of the copy sees ${ours.get(position)} at ${position}, one of the source ${theirs.get(position)}`,
        )
  }

  /** Compares the mirror with its source after the promotion. */
  async check(): Promise<void> {
    // Compare only the committed records of a compacted topic: each side removes aborted records at its own pace.
    for (const isCommitted of this.isCompacted ? [true] : [false, true]) {
      const source = await this.read(this.source, isCommitted)
      const copy = await this.read(this.copy, isCommitted)
      for (const [position, value] of source)
        if (copy.get(position) !== value) fail(`${position} is ${copy.get(position)}, not ${value}`)
      for (const position of copy.keys())
        if (this.isCopied(position) && !source.has(position))
          fail(`${position} is in the copy only: ${copy.get(position)}`)
      for (const [position, value] of this.acked)
        if (copy.get(position) !== value)
          fail(`${value} was acknowledged at ${position}, where ${copy.get(position)} is`)
      const values = [...copy].filter(([position]) => !this.isCopied(position)).map(([, value]) => value)
      if (new Set(values).size < values.length) fail('a record was written twice after the promotion')
    }
  }

  private isCopied(position: string): boolean {
    const [partition = 0, offset = 0] = position.split('/').map(Number)
    return offset < (this.ends[partition] ?? 0)
  }

  /** Returns the values by partition and offset. For a compacted topic, returns only each key's last value. */
  async read(topic: string, committedOnly: boolean): Promise<ReadonlyMap<string, string>> {
    const found = new Map<string, readonly [position: string, value: string]>()
    const options = { assign: [{ topic }], until: 'end', key: text, value: text, committedOnly } as const
    for await (const { partition, offset, key, value } of this.client.consumer(options)) {
      const position = `${partition}/${offset}`
      const name = this.isCompacted ? `${partition}/${key}` : position
      if (value === null) found.delete(name)
      else if (committedOnly && this.aborted.has(value))
        fail(`${value} was aborted, but ${topic} shows it at ${position}`)
      else found.set(name, [position, value])
    }
    return new Map(found.values())
  }

  async create(topic: NewTopic): Promise<void> {
    const whole = topic.assignments === undefined ? { ...topic, partitions: PARTITIONS } : topic
    await this.retry(`${topic.name} exists`, () =>
      this.client.admin.createTopic(whole).catch((error: Error) => {
        if (!/exists/.test(error.message)) throw error
      }),
    )
  }

  async listOffsets(topic: string, end: 'earliest' | 'last-stable' | 'latest' = 'latest'): Promise<readonly number[]> {
    let ends: readonly (number | null)[] = []
    await this.until(`${topic} has leaders`, async () => {
      ends = await this.client.admin.partitionOffsets(allPartitions(topic), end)
      return !ends.includes(null)
    })
    return ends.map(Number)
  }

  retry(what: string, call: () => Promise<unknown>): Promise<void> {
    return this.until(what, () => call().then(() => true))
  }

  /** Polls until the condition holds. Errors are ignored, because calls fail during node faults. */
  async until(what: string, poll: () => Promise<boolean>): Promise<void> {
    for (let polls = 0; !(await poll().catch(() => false)); polls++) {
      if (polls > 1_000) fail(`it takes too long until ${what}`)
      await this.mover.sleep(PAUSE_MS)
    }
  }
}

function allPartitions(topic: string): readonly { readonly topic: string; readonly partition: number }[] {
  return Array.from({ length: PARTITIONS }, (_, partition) => ({ topic, partition }))
}

export function parsePartition(position: string): string {
  return position.replace(/\/.*/, '')
}

export function fail(detail: string): never {
  throw new Violation('copies-are-equal', detail)
}
