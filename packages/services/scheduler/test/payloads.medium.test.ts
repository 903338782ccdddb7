import type { Client } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import { DELIVERY_HEADERS, encodeBatch, setBaseOffset } from '@millrace/records'
import { expect, it } from 'vitest'
import { Payloads } from '../src/payloads.ts'
import { ScheduleIndex } from '../src/schedule-index.ts'
import type { ScheduleLog } from '../src/schedule-log.ts'

const BATCHES = 20
const RECORDS_PER_BATCH = 1_000
const RECORDS = BATCHES * RECORDS_PER_BATCH

const keyAt = (offset: number): Buffer => Buffer.from(`id-${offset}`)
const valueAt = (offset: number): string => `${offset}`.padEnd(500, '.')
/** Records that are due one after the other are in different batches. */
const dueAt = (offset: number): number => 1 + (offset % RECORDS_PER_BATCH)

function batchAt(first: number): Uint8Array {
  const records = Array.from({ length: RECORDS_PER_BATCH }, (_, at) => ({
    timestamp: 1,
    key: keyAt(first + at),
    value: Buffer.from(valueAt(first + at)),
    headers: [{ key: DELIVERY_HEADERS.at, value: Buffer.from(`${dueAt(first + at)}`) }],
  }))
  const batch = encodeBatch(records)
  setBaseOffset(batch, 0, first)
  return batch
}

interface Delivery {
  readonly count: number
  readonly fetchMs?: number
  readonly isCancelled?: (offset: number) => boolean
}

/** Reads the first records as a dispatcher does, checks them, and returns the number of fetches. */
async function fetchesFor({ count, fetchMs = 0, isCancelled = () => false }: Delivery): Promise<number> {
  const batches = Array.from({ length: BATCHES }, (_, at) => batchAt(at * RECORDS_PER_BATCH))
  const index = new ScheduleIndex()
  for (let offset = 0; offset < RECORDS; offset++)
    if (!isCancelled(offset)) index.set(keyAt(offset), { dueMs: dueAt(offset), offset })
  let fetches = 0
  const read = async ({ offset }: { readonly offset: number }): Promise<object> => {
    fetches++
    return { bytes: batches[Math.floor(offset / RECORDS_PER_BATCH)], highWatermark: RECORDS }
  }
  const client = { batchReader: () => ({ read }) } as unknown as Client
  const clock = { now: () => fetches * fetchMs } as ClientClock
  const payloads = new Payloads({ client, clock }, { topic: 'schedule', metadata: {}, index } as ScheduleLog)
  const expected = index.due(Infinity, count).map(({ offset }) => valueAt(offset))
  const values: string[] = []
  while (values.length < count)
    for (const { key, value } of await payloads.read(index.due(Infinity, Math.min(1_000, count - values.length)))) {
      values.push(Buffer.from(value ?? []).toString())
      index.set(key, null)
    }
  expect(values).toEqual(expected)
  return fetches
}

it.each([
  ['in one call', 0],
  ['in calls that run out of time', 60],
])(
  'fetches each batch once for due records that are spread over more batches than are cached, %s',
  async (_, fetchMs) => {
    expect(await fetchesFor({ count: 10 * BATCHES, fetchMs })).toBe(BATCHES)
  },
)

it('fetches each batch once for as many records as the cache holds, and not for each transaction', async () => {
  expect(await fetchesFor({ count: RECORDS })).toBeLessThanOrEqual(4 * BATCHES)
})

it('gives no room in the cache to cancelled records', async () => {
  expect(await fetchesFor({ count: RECORDS / 10, isCancelled: (offset) => offset % 10 > 0 })).toBe(BATCHES)
})
