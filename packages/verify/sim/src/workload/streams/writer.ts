import type { Draw } from '@millrace/base'
import { type Client, partitionOfKey, type Producer, text } from '@millrace/client'
import { RATES, type SimulatedProgram } from '../../../../../sdk/streams/test/model/index.ts'
import type { ClientProcess } from '../programs/client-process.ts'
import { PRICES, type StreamsPlan } from './plan.ts'

export interface InputRecord {
  readonly topic: string
  readonly partition: number
  readonly key: string
  readonly value: string | null
  readonly timestamp: number
}

export interface WriterDeps {
  readonly plan: StreamsPlan
  readonly program: SimulatedProgram
  readonly process: ClientProcess
  readonly draw: Draw
}

const PARTITIONS = 2
const KEYS = ['a', 'b', 'c', 'd', 'u0', 'u1', 'u2']
/**
 * The lookup tables that are written only once, before the run. The reference model assumes that these tables do not
 * change while streams look up values in them.
 */
const CONSTANT_TOPICS = ['t2', RATES]
/**
 * The delay between writing to a versioned table and writing the records that look up the new versions. A task that has
 * found a partition empty assumes for 100 ms that it is still empty, so with a shorter delay the task could miss the
 * new versions.
 */
const VERSION_LEAD_MS = 150
const DAY_MS = 86_400_000

export function isStream(topic: string): boolean {
  return topic === 's0' || topic === 's1'
}

/** Creates and fills the input topics. Event times start a month in the past and advance much faster than the clock. */
export class Writer {
  acked = 0
  readonly topics: readonly string[]
  private readonly deps: WriterDeps
  private readonly partitionCounts = new Map<string, number>()
  private client: Client
  private producer: Producer | null = null
  private eventTime: number
  /** The oldest remaining key in `PRICES` is `p` followed by this number. Deleted keys are never reused. */
  private firstPrice = 0

  constructor(deps: WriterDeps) {
    const { nodes } = deps.program.app.topology()
    this.deps = deps
    this.topics = [
      ...new Set(nodes.flatMap((node) => (node.kind === 'source' && node.role !== 'repartition' ? node.topic : []))),
    ]
    this.client = deps.process.client()
    this.eventTime = deps.process.wallMs() - 30 * DAY_MS
  }

  /** Creates the topics and writes a record to each partition, because an empty partition would be idle immediately. */
  async prepare(): Promise<void> {
    for (const topic of this.topics) await this.create(topic, PARTITIONS)
    const constant = this.topics.filter((topic) => CONSTANT_TOPICS.includes(topic))
    await this.send(constant.flatMap((topic) => KEYS.map((key) => this.drawRecord(topic, key))))
    this.eventTime += 60_000
    await this.send(this.drawRound())
  }

  /** Draws one record for each partition of the inputs that change. */
  drawRound(): InputRecord[] {
    const { draw } = this.deps
    return this.topics.flatMap((topic) => {
      if (CONSTANT_TOPICS.includes(topic)) return []
      if (topic === PRICES) return draw.chance(30) ? this.drawDeletion() : draw.subset(this.drawPrices(), 20)
      const partitions = Map.groupBy(KEYS, (key) => this.findPartition(topic, key))
      return Array.from(partitions.values(), (keys) => this.drawRecord(topic, draw.pick(keys)))
    })
  }

  /** Draws a new value for every key of `PRICES`. */
  drawPrices(): InputRecord[] {
    return Array.from({ length: 10 }, (_, at) => this.drawRecord(PRICES, `p${this.firstPrice + at}`))
  }

  /**
   * Returns tombstones for the oldest price key. There is one tombstone per partition, because adding partitions may
   * have moved the key.
   */
  drawDeletion(): InputRecord[] {
    const tombstone = { ...this.drawRecord(PRICES, `p${this.firstPrice++}`), value: null }
    return Array.from({ length: this.partitionCounts.get(PRICES) ?? 0 }, (_, partition) => ({
      ...tombstone,
      partition,
    }))
  }

  /**
   * Sends the records. Updates to the versioned table go first, so that `asOf` lookups for the other records find them.
   */
  async send(records: readonly InputRecord[]): Promise<void> {
    const producer = (this.producer ??= this.client.producer({ lingerMs: 0 }))
    const versions = records.filter(({ topic }) => topic === 'versions')
    await producer.sendAll(versions)
    if (versions.length > 0) await this.deps.process.sleep(VERSION_LEAD_MS)
    await producer.sendAll(records.filter((record) => !versions.includes(record)))
    this.acked += records.length
  }

  async grow(topic: string): Promise<void> {
    const count = (this.partitionCounts.get(topic) ?? 0) + 1
    await this.client.admin.createPartitions(topic, count)
    this.partitionCounts.set(topic, count)
  }

  async recreate(topic: string, partitions: number): Promise<void> {
    await this.client.admin.deleteTopic(topic)
    await this.create(topic, partitions)
    await this.reconnect()
  }

  async reconnect(): Promise<void> {
    await this.client.close()
    this.client = this.deps.process.client()
    this.producer = null
  }

  private async create(name: string, partitions: number): Promise<void> {
    const configs = name === PRICES ? { 'cleanup.policy': 'compact' } : {}
    await this.client.admin.createTopic({ name, partitions, configs })
    this.partitionCounts.set(name, partitions)
  }

  private drawRecord(topic: string, key: string): InputRecord {
    const { draw, plan } = this.deps
    this.eventTime += topic === PRICES ? 1 : draw.between(1, draw.chance(85) ? 20_000 : draw.pick([600_000, 3_600_000]))
    const isDeleted = ['t0', 't1', 'items', 'owners'].includes(topic) && draw.chance(20)
    return {
      topic,
      partition: this.findPartition(topic, key),
      key,
      value: isDeleted ? null : JSON.stringify({ u: `u${draw.between(0, 2)}`, x: draw.between(0, 9) }),
      timestamp: this.eventTime - (isStream(topic) && draw.chance(30) ? draw.between(0, plan.lateMs) : 0),
    }
  }

  private findPartition(topic: string, key: string): number {
    return partitionOfKey(text.encode(key), this.partitionCounts.get(topic) ?? 1)
  }
}
