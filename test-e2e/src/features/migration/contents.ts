import { setTimeout as sleep } from 'node:timers/promises'
import type { Draw } from '@millrace/base'
import { type Client, type Producer, text } from '@millrace/client'
import { isControl, nextOffset, recordCount, wholeBatchBytes } from '@millrace/records'
import { until } from './commands.ts'
import { idOf, PADDING, PARTITIONS, TOPIC } from './programs.ts'

/** The source brokers' retention, which is longer than Millrace's default. */
export const RETENTION_HOURS = 720

const CONCURRENCY = 2_000
const IN_TRANSACTION = 500
const KEYS = 1_999
const SEGMENT_MS = 2_000
const COMPACTED = {
  'cleanup.policy': 'compact',
  'segment.ms': String(SEGMENT_MS),
  'min.cleanable.dirty.ratio': '0.001',
}
/**
 * Settings that make the source expire tombstones and transaction markers quickly. Use them only if the source has one
 * replica. With several replicas, the mirror could switch to a replica that has already dropped a tombstone, and would
 * then keep the deleted key.
 */
const WITHOUT_MARKERS = { 'delete.retention.ms': '1000' }
const MARKER_ROUNDS = 10
const PRICE_PARTITIONS = [0, 1, 2]

interface Stored {
  readonly records: number
  readonly markers: number
}

interface Sent {
  readonly topic: string
  readonly partition?: number
  readonly key?: string
  readonly value: string | null
}

/**
 * The topics' contents before the migration: 60% plain records, 20% transactional, and 20% transactional and compacted.
 */
export class Contents {
  readonly orders: string[] = []
  private readonly prices = new Map<string, string>()
  private readonly payments: string[] = []
  private aborted = 0

  /** Fills the topics, and returns a one-sentence summary. */
  async fill(client: Client, records: number, draw: Draw): Promise<string> {
    const replicationFactor = Math.min(3, (await client.admin.describeCluster({ includeFenced: true })).brokers.length)
    await client.admin.createTopics([
      { name: TOPIC, partitions: PARTITIONS, replicationFactor },
      {
        name: 'prices',
        partitions: 3,
        replicationFactor,
        configs: { ...COMPACTED, ...(replicationFactor === 1 ? WITHOUT_MARKERS : {}) },
      },
      { name: 'payments', partitions: 3, replicationFactor },
    ])
    const fifth = Math.ceil(records / 5)
    await using producer = client.producer()
    for (const ids of portions('old', 3 * fifth, CONCURRENCY)) {
      await producer.sendAll(ids.map((id) => ({ topic: TOPIC, value: `${id} ${PADDING}` })))
      this.orders.push(...ids)
    }
    await using transactional = client.producer({ transactionalId: 'payments' })
    const transactions = await this.setPrices(transactional, fifth, draw)
    await this.pay(transactional, fifth, draw)
    const written = { records: fifth, markers: transactions * PRICE_PARTITIONS.length }
    const left = await this.compacted(client, transactional, { ...written, losesMarkers: replicationFactor === 1 })
    const prices = `${fifth} prices of ${this.prices.size} items with ${written.markers} markers (compacted to ${left.records} with ${left.markers})`
    return `${this.orders.length} orders, ${prices}, ${this.payments.length} committed and ${this.aborted} aborted payments`
  }

  /** Writes prices in transactions, and returns the number of transactions. */
  private async setPrices(producer: Producer, records: number, draw: Draw): Promise<number> {
    let transactions = 0
    for (const ids of portions('price', records, IN_TRANSACTION)) {
      const prices = ids.map((id) => ({ key: `item-${draw.between(1, KEYS)}`, id: draw.chance(2) ? null : id }))
      const isAborted = transactions++ === 1 || draw.chance(10)
      const sent = prices.map(({ key, id }) => ({
        topic: 'prices',
        key,
        value: id === null ? null : `${id} ${PADDING}`,
      }))
      await transact(producer, sent, isAborted ? 'abort' : 'commit')
      for (const { key, id } of isAborted ? [] : prices)
        if (id === null) this.prices.delete(key)
        else this.prices.set(key, id)
    }
    return transactions
  }

  /**
   * Waits until compaction in the source has removed records and, if `losesMarkers` is set, transaction markers too.
   * Returns how many records and markers remain.
   */
  private async compacted(
    client: Client,
    producer: Producer,
    written: Stored & { losesMarkers: boolean },
  ): Promise<Stored> {
    let left: Stored = written
    let added = 0
    await until('the source has compacted the prices', async () => {
      // Write more records, because the cleaner runs only if a closed segment has new records.
      await this.touchPrices(producer)
      added += PRICE_PARTITIONS.length
      await sleep(SEGMENT_MS)
      left = await countStored(client, 'prices')
      // Wait only a limited number of rounds for markers to expire, because Kafka before 3.1 may keep them forever
      // (KIP-534).
      const waitsForMarkers = written.losesMarkers && added < MARKER_ROUNDS * PRICE_PARTITIONS.length
      const hasLostMarkers = left.markers < written.markers + added - PRICE_PARTITIONS.length
      return left.records < Math.min(written.records + added, 2 * KEYS) && (hasLostMarkers || !waitsForMarkers)
    })
    return left
  }

  private async touchPrices(producer: Producer): Promise<void> {
    const value = `last ${PADDING.repeat(10)}`
    const sent = PRICE_PARTITIONS.map((partition) => ({ topic: 'prices', partition, key: `last-${partition}`, value }))
    await transact(producer, sent, 'commit')
    for (const { key } of sent) this.prices.set(key, 'last')
  }

  private async pay(producer: Producer, records: number, draw: Draw): Promise<void> {
    for (const ids of portions('pay', records, IN_TRANSACTION)) {
      const isAborted = this.aborted === 0 || draw.chance(10)
      const sent = ids.map((id) => ({ topic: 'payments', value: `${id} ${PADDING}` }))
      await transact(producer, sent, isAborted ? 'abort' : 'commit')
      if (isAborted) this.aborted += ids.length
      else this.payments.push(...ids)
    }
  }

  /** Checks a cluster's compacted topic, transactional topic and retention setting, and returns the problems. */
  async findProblems(client: Client): Promise<readonly string[]> {
    const prices = new Map<string, string>()
    for await (const { key, value } of client.consumer({
      assign: [{ topic: 'prices' }],
      until: 'end',
      key: text,
      value: text,
    }))
      if (value === null) prices.delete(key ?? '')
      else prices.set(key ?? '', idOf(value))
    const pairs = (all: ReadonlyMap<string, string>): string[] => [...all].map((pair) => pair.join('='))
    const [settings = []] = await client.admin.configs.describe([{ type: 'topic', name: TOPIC }])
    const hours = Number(settings.find(({ name }) => name === 'retention.ms')?.value) / 3_600_000
    return [
      ...(hours === RETENTION_HOURS ? [] : [`topic ${TOPIC} keeps its records for ${hours} hours`]),
      ...notOnce('topic prices', pairs(prices), pairs(this.prices)),
      ...notOnce('topic payments', (await readAll(client, 'payments')).ids, this.payments),
    ]
  }
}

async function transact(producer: Producer, records: readonly Sent[], end: 'commit' | 'abort'): Promise<void> {
  const refusal = new Error('the transaction is aborted on purpose')
  await producer
    .transaction(async (transaction) => {
      await transaction.sendAll(records)
      if (end === 'abort') throw refusal
    })
    .catch((error: unknown) => {
      if (error !== refusal) throw error
    })
}

/** Counts what the leaders have in their logs, aborted records included. */
async function countStored(client: Client, topic: string): Promise<Stored> {
  const found = { records: 0, markers: 0 }
  const { topicId, partitions } = await client.admin.describeTopic(topic)
  const reader = client.batchReader()
  try {
    for (const { partition } of partitions)
      for (let offset = 0, end = 1; offset < end;) {
        const { bytes, highWatermark } = await reader.read({ topic, topicId, partition, offset })
        end = highWatermark
        for (let at = 0; wholeBatchBytes(bytes, at) > 0; at += wholeBatchBytes(bytes, at)) {
          found[isControl(bytes, at) ? 'markers' : 'records'] += recordCount(bytes, at)
          offset = nextOffset(bytes, at)
        }
      }
    return found
  } finally {
    reader.close()
  }
}

function* portions(name: string, records: number, size: number): Generator<string[]> {
  for (let from = 0; from < records; from += size)
    yield Array.from({ length: Math.min(size, records - from) }, (_, at) => `${name}-${from + at}`)
}

/** The committed records of a topic: their ids, and for each partition the ids by offset. */
export async function readAll(client: Client, topic: string): Promise<{ ids: string[]; logs: string[][] }> {
  const ids: string[] = []
  const logs: string[][] = []
  for await (const { partition, offset, value } of client.consumer({
    assign: [{ topic }],
    until: 'end',
    value: text,
  })) {
    const id = idOf(value ?? '')
    ids.push(id)
    const log = (logs[partition] ??= [])
    log[offset] = id
  }
  return { ids, logs }
}

/** Describes the IDs that are missing, duplicated or unexpected. */
export function notOnce(who: string, found: readonly string[], expected: readonly string[]): readonly string[] {
  const counts = new Map(expected.map((id) => [id, 0]))
  const foreign: string[] = []
  for (const id of found)
    if (counts.has(id)) counts.set(id, (counts.get(id) ?? 0) + 1)
    else foreign.push(id)
  const kinds = {
    missing: expected.filter((id) => counts.get(id) === 0),
    doubled: expected.filter((id) => (counts.get(id) ?? 0) > 1),
    'not expected': foreign,
  }
  return Object.entries(kinds).flatMap(([kind, ids]) =>
    ids.length === 0 ? [] : `${who}: ${ids.length} records are ${kind}, such as ${ids.slice(0, 3).join(', ')}`,
  )
}
