import { overrideLimits } from '@millrace/base'
import { continueCrc32c, crc32c } from '@millrace/records'
import { describe, expect, test, vi } from 'vitest'
import { type AbortedTransaction, CompletedTransactions, ProducerStates } from '../src/index.ts'
import { ID } from '../src/producer-rows.ts'
import { ProducerTable } from '../src/producer-table.ts'
import { batch } from './batches.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000
const NOW = 100 * DAY_MS

/** Returns a deterministic generator of random integers below a given bound. */
function dice(): (below: number) => number {
  let state = 1
  return (below) => (state = (state * 48_271) % 0x7fff_ffff) % below
}

/** Builds the state after thirty days with a hundred new producers a day, each writing one batch. */
function month({ isLeader = false, timestampOf = (ms: number): number => ms } = {}): ProducerStates {
  const states = new ProducerStates()
  for (let id = 0; id < 3000; id++) {
    const maxTimestamp = timestampOf(NOW - ((2999 - id) * DAY_MS) / 100)
    const one = batch({ producerId: id, baseOffset: id, maxTimestamp })
    if (isLeader) states.check(one, 'client')
    states.appended(one)
  }
  return states
}

function sizeAfter(states: ProducerStates, minutes: number): number {
  for (let minute = 0; minute <= minutes; minute += 10) states.expire(NOW + minute * MINUTE_MS, DAY_MS)
  return states.size
}

test.each([0, 2000, 18_000])('a table for %i rows finds each producer while it grows and shrinks', (reserved) => {
  const [table, ids, below] = [new ProducerTable(), new Set<number>(), dice()]
  table.reserve(reserved)
  for (const size of [3000, 400, 1100, 0, 10]) {
    while (ids.size < size) {
      const id = below(5000) * 2 ** below(40)
      if (!ids.has(id)) table.addBlank(id)
      ids.add(id)
    }
    while (ids.size > size) {
      const row = below(table.size)
      const id = table.double(row, ID)
      table.remove(row)
      ids.delete(id)
      if (table.rowOf(id) >= 0) throw new Error(`producer ${id} is still there`)
    }
    expect([...ids].filter((id) => table.double(table.rowOf(id), ID) !== id)).toEqual([])
  }
  expect(table.bytes).toBeLessThan(10_000)
})

test('a table with reserved buckets moves no row while it is filled', () => {
  const table = new ProducerTable()
  table.reserve(1000)
  const reads = vi.spyOn(table, 'double')
  for (let id = 0; id < 1000; id++) table.addBlank(id)
  expect(reads.mock.calls.length).toBe(1000)
})

test('ended transactions in pages give the same answers as a list', () => {
  const [ended, below] = [new CompletedTransactions(), dice()]
  let list: AbortedTransaction[] = []
  let end = 1000
  for (let round = 0; round < 40; round++) {
    for (let count = below(1500); count > 0; count--, end++) {
      const firstOffset = Math.max(0, end - below(below(500) === 0 ? 4000 : 5))
      list.push({ producerId: 7, firstOffset, lastOffset: end, lastStableOffset: 0 })
      ended.add(list.at(-1)!)
    }
    const offset = end - below(round % 2 === 0 ? 600 : 3000) + 50
    if (round % 2 === 0) ended.truncate(offset)
    else ended.forgetBelow(offset)
    list = list.filter(({ lastOffset }) => lastOffset < offset === (round % 2 === 0))
    const from = end - below(3000)
    const expected = list.filter(({ firstOffset, lastOffset }) => lastOffset >= from && firstOffset < from + 9)
    expect(ended.overlapping(from, from + 9)).toEqual(expected)
    expect(ended.lowestFirstOffset()).toBe(Math.min(...list.map(({ firstOffset }) => firstOffset)))
  }
})

describe('of the many producers in an old log', () => {
  test('a replica that copies it keeps those of the last day, after half an hour', () => {
    expect(sizeAfter(month(), 20)).toBe(3000)
    expect(sizeAfter(month(), 30)).toBe(100)
  })

  test('a replica that loads them keeps no more', () => {
    expect(sizeAfter(ProducerStates.load(month().snapshot(crc32c), 3000, crc32c), 30)).toBeLessThanOrEqual(100)
  })

  test('a leader keeps all that have just written to it, whatever their timestamps are', () => {
    expect(sizeAfter(month({ isLeader: true }), 60)).toBe(3000)
  })

  test('a follower keeps those that write old timestamps after current ones', () => {
    const timestampOf = (ms: number): number => (ms % DAY_MS === 0 || ms < NOW - 29 * DAY_MS ? NOW : ms)
    expect(sizeAfter(month({ timestampOf }), 60)).toBe(3000)
  })

  test('a replica that loads them detects the retry of one that wrote an old timestamp after current ones', () => {
    const states = month({ isLeader: true })
    const last = batch({ producerId: 3000, baseOffset: 3000, maxTimestamp: NOW - 7 * DAY_MS })
    states.appended(last)
    const loaded = ProducerStates.load(states.snapshot(crc32c), 3001, crc32c)
    expect(sizeAfter(loaded, 60)).toBeLessThanOrEqual(101)
    expect(loaded.check(last, 'client').outcome).toBe('duplicate')
  })

  test('a single expiry step removes only some of them', () => {
    using _ = overrideLimits({ producerStepEntries: 100 })
    const states = month()
    sizeAfter(states, 0)
    states.expireInSteps(NOW + DAY_MS, DAY_MS).next()
    expect(states.size).toBe(2900)
  })

  test('an incremental snapshot has only the producer that has written since', () => {
    const states = month()
    states.appended(batch({ producerId: 1500, baseSequence: 1, baseOffset: 3000 }))
    const step = states.snapshotInSteps(3000, continueCrc32c).next()
    expect(Buffer.concat(step.value ?? []).length).toBe(10 + 46)
  })
})
