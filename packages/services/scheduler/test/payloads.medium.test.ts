import type { Client } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import { encodeBatch, setBaseOffset } from '@millrace/records'
import { expect, it } from 'vitest'
import { Payloads } from '../src/payloads.ts'
import type { ScheduleLog } from '../src/schedule-log.ts'

const BATCHES = 20
const RECORDS_PER_BATCH = 1_000

const valueAt = (offset: number): string => `${offset}`.padEnd(500, '.')

function batchAt(first: number): Uint8Array {
  const records = Array.from({ length: RECORDS_PER_BATCH }, (_, at) => ({
    timestamp: 1,
    key: Buffer.from(`id-${first + at}`),
    value: Buffer.from(valueAt(first + at)),
  }))
  const batch = encodeBatch(records)
  setBaseOffset(batch, 0, first)
  return batch
}

it.each([
  ['in one call', 0],
  ['in calls that run out of time', 60],
])(
  'fetches each batch once for due records that are spread over more batches than are cached, %s',
  async (_, fetchMs) => {
    const batches = Array.from({ length: BATCHES }, (_batch, at) => batchAt(at * RECORDS_PER_BATCH))
    let fetches = 0
    const read = async ({ offset }: { readonly offset: number }): Promise<object> => {
      fetches++
      return { bytes: batches[Math.floor(offset / RECORDS_PER_BATCH)], highWatermark: BATCHES * RECORDS_PER_BATCH }
    }
    const client = { batchReader: () => ({ read }) } as unknown as Client
    const clock = { now: () => fetches * fetchMs } as ClientClock
    const payloads = new Payloads({ client, clock }, { topic: 'schedule', metadata: {} } as ScheduleLog)
    const entries = Array.from({ length: 10 * BATCHES }, (_entry, at) => ({
      dueMs: at,
      offset: (at % BATCHES) * RECORDS_PER_BATCH + at,
    }))

    const values: string[] = []
    while (values.length < entries.length)
      for (const { value } of await payloads.read(entries.slice(values.length)))
        values.push(Buffer.from(value ?? []).toString())

    expect(values).toEqual(entries.map(({ offset }) => valueAt(offset)))
    expect(fetches).toBe(BATCHES)
  },
)
