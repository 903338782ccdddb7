import { type LedgerTransaction, Violation } from '@millrace/history-checker'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { CreateTopicsApi, DeleteRecordsApi, ProduceApi } from '@millrace/protocol'
import { encodeBatch, type NewRecord } from '@millrace/records'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import type { CompactedView } from '../shape.ts'
import { drawSettings } from '../topic-settings.ts'
import {
  sendRequest,
  TransactionalProducer,
  type TransactionalOptions,
} from '../transactions/transactional-producer.ts'
import { TransactionalRole } from '../transactions/transactional-role.ts'
import type { FoundValue, KeyedValue, LatestValues } from './latest-values.ts'
import { type KeyedRecord, scanLog } from './log-scan.ts'

/** The topic that tests compaction. Other clients ignore it, because compaction removes its records. */
export const COMPACTED_TOPIC = '__compacted'

const PAUSE_MEAN_US = 100_000
const CODECS = ['none', 'gzip', 'lz4', 'zstd'] as const
const KEYS = 5
/** The first version of Produce that allows zstd. */
const ZSTD_SINCE = 7
const CONFIGS: Readonly<Record<string, string>> = { 'segment.ms': '400', 'min.cleanable.dirty.ratio': '0' }

/**
 * Repeatedly writes a few keys, partly in transactions, and reads the log from its start. Checks that each key ends
 * with the value that was written last, and occurs only once in the compacted part of the log.
 */
export class CompactedTopic extends TransactionalRole {
  private readonly cluster: CompactedView
  private readonly producer: TransactionalProducer | null
  private readonly values: LatestValues
  private written = 0

  /** `values` outlives the client, which may crash. `style` is null in runs without transactions. */
  constructor(
    client: SimClient,
    { cluster, values, style }: { cluster: CompactedView; values: LatestValues; style: TransactionalOptions | null },
  ) {
    super(client, PAUSE_MEAN_US)
    this.cluster = cluster
    this.values = values
    this.producer = style && new TransactionalProducer(client, { ...style, codec: client.draw.pick(CODECS) })
    client.view.wantEpochs()
  }

  protected async step(): Promise<void> {
    const { client, producer } = this
    const { view, draw } = client
    const partition = view.find(COMPACTED_TOPIC, 0)
    if (partition === null) return this.create()
    const transaction = producer === null ? 0 : 15
    const what = draw.weighted({ write: 70, scan: 15, delete: 3, transaction })
    if (what === 'scan') await this.scan(partition)
    else if (what === 'delete') await this.deleteRecords(partition)
    else if (what === 'transaction' && producer !== null) await this.transact(producer, partition)
    else await this.write(partition)
  }

  private async create(): Promise<void> {
    const { client, values } = this
    const { view, draw, context } = client
    const { replicas = 1 } = context.topics[0] ?? {}
    const connection = client.connections.to(view.anyAddress())
    view.invalidate()
    if (connection === null) return
    const retains = draw.chance(30) ? { 'cleanup.policy': 'compact,delete', 'retention.ms': '3000' } : null
    // Retention may delete any record. Even so, a key's older value must never reappear.
    if (retains !== null) values.deletable = Infinity
    const configs: Record<string, string> = {
      ...CONFIGS,
      'cleanup.policy': 'compact',
      ...drawSettings(draw),
      ...retains,
    }
    const topic = {
      name: COMPACTED_TOPIC,
      numPartitions: 1,
      replicationFactor: replicas,
      assignments: [],
      configs: Object.entries(configs).map(([name, value]) => ({ name, value })),
    }
    const request = { topics: [topic], timeoutMs: 5_000, validateOnly: false }
    await sendRequest(connection, CreateTopicsApi, CreateTopicsApi.versions, request)
  }

  private drawRecords(): readonly KeyedValue[] {
    const { draw, name } = this.client
    return Array.from({ length: draw.between(1, 3) }, () => ({
      key: `key-${draw.between(1, KEYS)}`,
      value: draw.chance(10) ? null : `${name}:${this.written++}`,
    }))
  }

  private encode(records: readonly KeyedValue[]): readonly NewRecord[] {
    const { draw, nowMs: timestamp } = this.client
    return records.map(({ key, value }) => ({
      timestamp,
      key: Buffer.from(key),
      value: value === null ? null : Buffer.from(value.padEnd(draw.pick([10, 10, 3_000]))),
    }))
  }

  private async write(view: PartitionView): Promise<void> {
    const { client, values } = this
    const connection = client.connectionTo(view.leader)
    if (connection === null) return client.view.invalidate()
    const records = this.drawRecords()
    const codec = client.draw.pick(CODECS)
    const partitionData = [{ index: 0, records: encodeBatch(this.encode(records), { codec }) }]
    const topicData = [{ name: COMPACTED_TOPIC, topicId: ZERO_UUID, partitionData }]
    const request = { transactionalId: null, acks: -1, timeoutMs: 1_500, topicData }
    values.sent(records)
    const response = await sendRequest(connection, ProduceApi, [ZSTD_SINCE, 12], request)
    const { errorCode, baseOffset = -1 } = response?.responses[0]?.partitionResponses[0] ?? {}
    if (errorCode === ErrorCode.NONE) values.written(records, baseOffset)
    else client.view.invalidate()
  }

  private async transact(producer: TransactionalProducer, view: PartitionView): Promise<void> {
    const { client, values } = this
    await producer.prepare()
    const records = this.drawRecords()
    values.sent(records)
    const offset = await producer.sendRecords(view, this.encode(records))
    const transaction: LedgerTransaction = {
      transactionalId: '',
      name: '',
      invokedUs: client.nowUs,
      outcome: 'open',
      writes: [],
    }
    await producer.end(transaction, offset !== null && client.draw.chance(70))
    if (transaction.outcome === 'committed') values.written(records, offset as number)
    else if (transaction.outcome !== 'unknown') values.dropped(records)
  }

  private async deleteRecords({ leader }: PartitionView): Promise<void> {
    const { client, values } = this
    const connection = client.connectionTo(leader)
    if (connection === null) return client.view.invalidate()
    const offset = client.draw.between(0, values.end)
    values.deletable = Math.max(values.deletable, offset)
    const topics = [{ name: COMPACTED_TOPIC, partitions: [{ partitionIndex: 0, offset }] }]
    await sendRequest(connection, DeleteRecordsApi, DeleteRecordsApi.versions, { topics, timeoutMs: 5_000 })
  }

  private async scan(view: PartitionView): Promise<void> {
    const { client, cluster, values } = this
    const { leader } = view
    // The offset up to which the leader had compacted when the read started.
    const cleanedEnd = cluster.cleanedEnd(leader)
    const { end } = values
    const found = await scanLog(client, view, () => (cluster.isWhole() ? end : 0))
    if (found === null) return client.view.invalidate()
    checkCompacted(found, leader, Math.min(cleanedEnd, cluster.cleanedEnd(leader)))
    const last = new Map<string, FoundValue>(found.map((record) => [record.key, record]))
    const compacted = { from: cleanedEnd, below: cluster.cleanedEnd(leader) }
    const problem = cluster.isWhole() ? values.problem(last, compacted) : null
    if (problem !== null) throw new Violation('wrong-last-value', `in the log of broker ${leader}, ${problem}`)
  }
}

function checkCompacted(found: readonly KeyedRecord[], broker: number, below: number): void {
  const keys = new Map<string, number>()
  for (const { key, offset } of found) {
    if (offset >= below) return
    const before = keys.get(key)
    if (before !== undefined)
      throw new Violation(
        'overwritten-value',
        `broker ${broker} has compacted its log up to offset ${below}, but ${key} is still at both ${before} and ${offset}`,
      )
    keys.set(key, offset)
  }
}
