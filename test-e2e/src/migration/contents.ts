import type { Draw } from '@millrace/base'
import { type Client, text } from '@millrace/client'
import { idOf, PADDING, PARTITIONS, TOPIC } from './programs.ts'

/** The brokers of the source keep records for longer than Millrace would. */
export const RETENTION_HOURS = 720

const AT_ONCE = 2_000
const IN_TRANSACTION = 500
const KEYS = 1_999
/** The source really compacts while it is copied. */
const COMPACTED = { 'cleanup.policy': 'compact', 'segment.ms': '2000', 'min.cleanable.dirty.ratio': '0.01' }

/** What the topics have before the move: 60 % of the records are plain, 20 % compacted, and 20 % in transactions. */
export class Contents {
  readonly orders: string[] = []
  private readonly prices = new Map<string, string>()
  private readonly payments: string[] = []
  private aborted = 0

  /** Returns a sentence about what was written. */
  async fill(client: Client, records: number, draw: Draw): Promise<string> {
    const replicationFactor = Math.min(3, (await client.admin.describeCluster({ includeFenced: true })).brokers.length)
    await client.admin.createTopics([
      { name: TOPIC, partitions: PARTITIONS, replicationFactor },
      { name: 'prices', partitions: 3, replicationFactor, configs: COMPACTED },
      { name: 'payments', partitions: 3, replicationFactor },
    ])
    const fifth = Math.ceil(records / 5)
    await using producer = client.producer()
    for (const ids of portions('old', 3 * fifth, AT_ONCE)) {
      await producer.sendAll(ids.map((id) => ({ topic: TOPIC, value: `${id} ${PADDING}` })))
      this.orders.push(...ids)
    }
    for (const ids of portions('price', fifth, AT_ONCE)) await producer.sendAll(ids.map((id) => this.price(id, draw)))
    await this.pay(client, fifth, draw)
    const payments = `${this.payments.length} committed and ${this.aborted} aborted payments`
    return `${this.orders.length} orders, ${fifth} prices of ${this.prices.size} items, ${payments}`
  }

  private price(id: string, draw: Draw): { topic: string; key: string; value: string | null } {
    const key = `item-${draw.between(1, KEYS)}`
    const isDeleted = draw.chance(2)
    if (isDeleted) this.prices.delete(key)
    else this.prices.set(key, id)
    return { topic: 'prices', key, value: isDeleted ? null : `${id} ${PADDING}` }
  }

  private async pay(client: Client, records: number, draw: Draw): Promise<void> {
    await using producer = client.producer({ transactionalId: 'payments' })
    const refusal = new Error('the payment is refused')
    for (const ids of portions('pay', records, IN_TRANSACTION)) {
      const isAborted = this.aborted === 0 || draw.chance(10)
      await producer
        .transaction(async (transaction) => {
          await transaction.sendAll(ids.map((id) => ({ topic: 'payments', value: `${id} ${PADDING}` })))
          if (isAborted) throw refusal
        })
        .catch((error: unknown) => {
          if (error !== refusal) throw error
        })
      if (isAborted) this.aborted += ids.length
      else this.payments.push(...ids)
    }
  }

  /** What a cluster has wrong in the compacted and the transactional topic, and in the retention. */
  async problemsIn(client: Client): Promise<readonly string[]> {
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

/** Each expected id must be found once, and no other. */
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
