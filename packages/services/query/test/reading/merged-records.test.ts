import type { Client, ConsumedRecord, ConsumerOptions } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'
import { readMerged, type OffsetRange } from '../../src/index.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const DATA = Buffer.alloc(1e6)

function record(partition: number, offset: number, timestamp: number, bytes: number): ConsumedRecord {
  return { topic: 't', partition, offset, timestamp, key: null, value: DATA.subarray(0, bytes), headers: [] }
}

/** Fakes logs with arbitrary gaps. Records are served ten at a time, one partition after another. */
function logsOf(partitions: readonly (readonly ConsumedRecord[])[]) {
  const read = { records: 0 }
  async function* batches({ assign }: ConsumerOptions): AsyncGenerator<readonly ConsumedRecord[]> {
    const left = assign.map(({ partition = 0, from, to = 0 }) =>
      (partitions[partition] ?? []).filter(
        ({ offset }) => offset >= (from as { offset: number }).offset && offset < to,
      ),
    )
    for (let at = 0; left.some(({ length }) => length > at); at += 10)
      for (const batch of left.map((own) => own.slice(at, at + 10))) {
        read.records += batch.length
        if (batch.length > 0) yield batch
      }
  }
  const client = { consumer: (options: ConsumerOptions) => ({ batches: () => batches(options) }) } as unknown as Client
  return { client, read }
}

it.each(['oldest', 'newest'] as const)(
  'finds the %s records beyond a large gap without reading many others',
  async (side) => {
    const { client, read } = logsOf([Array.from({ length: 40_000 }, (_, at) => record(0, 1e6 + at, at, 1))])
    const ranges = [{ topic: 't', partition: 0, start: 0, end: 2e6, restores: 0 }]
    const { records } = await readMerged(client, ranges, { side, count: 50 })
    expect([records.length, records[0]?.timestamp]).toEqual([50, side === 'oldest' ? 0 : 39_950])
    expect(read.records).toBeLessThan(side === 'oldest' ? 100 : 10_000)
  },
)

it('pages end at their records or bytes, and have each record once in the order of time', async () => {
  for (let seed = FIRST; seed < FIRST + 10 * inject('depth'); seed++) {
    const random = new SeededRandom(`merges ${seed}`)
    const ends = Array.from({ length: 1 + random.below(4) }, () => 0)
    const all = Array.from({ length: random.below(80) }, (_, time) => {
      const partition = random.below(ends.length)
      const offset = (ends[partition] as number) + (random.below(8) === 0 ? random.below(1e5) : 0)
      ends[partition] = offset + 1
      return record(partition, offset, time, random.below(4) === 0 ? random.below(1e6) : 10)
    })
    const { client } = logsOf(ends.map((_, number) => all.filter(({ partition }) => partition === number)))
    const wanted = {
      side: random.below(2) === 0 ? 'oldest' : 'newest',
      count: 1 + random.below(30),
      maxBytes: 1 + random.below(2e6),
    } as const
    const left = wanted.side === 'oldest' ? all : all.toReversed()
    let ranges: readonly OffsetRange[] = ends.map((end, partition) => ({
      topic: 't',
      restores: 0,
      partition,
      start: 0,
      end: end + random.below(99),
    }))
    const toPositions = (records: readonly ConsumedRecord[]) =>
      records.map(({ timestamp, value }) => [timestamp, value?.length])
    for (let at = 0; at < left.length;) {
      const page: ConsumedRecord[] = []
      for (let bytes = 0; at < left.length && page.length < wanted.count && bytes < wanted.maxBytes; at++) {
        page.push(left[at] as ConsumedRecord)
        bytes += left[at]?.value?.length ?? 0
      }
      const { records, rest } = await readMerged(client, ranges, wanted)
      expect(toPositions(records), `seed ${seed}`).toEqual(
        toPositions(wanted.side === 'oldest' ? page : page.toReversed()),
      )
      ranges = rest
    }
  }
})
