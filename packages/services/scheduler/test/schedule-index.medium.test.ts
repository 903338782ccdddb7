import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, test } from 'vitest'
import { type IndexEntry, ScheduleIndex } from '../src/schedule-index.ts'

const id = (number: number) => Buffer.from(`id-${number}`)
const seed = process.env['MILLRACE_SEED'] ?? '1'

test.each([3, 300, 6_000])(`random changes of %i IDs leave the entries of a map, in order (seed ${seed})`, (ids) => {
  const draw = new Draw(new SeededRandom(`${seed}/${ids}`))
  const index = new ScheduleIndex()
  const model = new Map<number, IndexEntry>()
  let offset = 2 ** 40
  for (let phase = 0; phase < 6 * inject('depth'); phase++) {
    // Vary the share of removals, so that shards both grow and shrink.
    const removals = draw.pick([5, 50, 95])
    for (let step = 0; step < 2 * ids; step++) {
      const number = draw.between(0, ids)
      const entry = draw.chance(removals) ? null : { dueMs: 1.8e12 + draw.between(0, 50), offset: offset++ }
      index.set(id(number), entry)
      if (entry === null) model.delete(number)
      else model.set(number, entry)
    }
    const sorted = [...model.values()].sort((a, b) => a.dueMs - b.dueMs || a.offset - b.offset)
    const [untilMs, limit] = [1.8e12 + draw.between(0, 60), draw.between(1, ids)]
    const numbers = Array.from({ length: ids + 1 }, (_, number) => number)
    expect(index.size).toBe(model.size)
    expect(index.nextDueMs).toBe(sorted[0]?.dueMs ?? Infinity)
    expect(index.due(untilMs, limit)).toEqual(sorted.filter(({ dueMs }) => dueMs <= untilMs).slice(0, limit))
    expect(numbers.filter((number) => index.get(id(number))?.offset !== model.get(number)?.offset)).toEqual([])
    expect([...index.dueTimes()].sort((a, b) => a - b).join()).toBe(sorted.map(({ dueMs }) => dueMs).join())
  }
})

test('an entry takes at most 40 bytes, and the memory is freed when entries leave', () => {
  const index = new ScheduleIndex()
  for (let number = 1; number <= 40_000; number++) index.set(id(number), { dueMs: number, offset: number })
  expect(index.bytes / index.size).toBeLessThan(40)
  for (let number = 1; number <= 39_000; number++) index.set(id(number), null)
  expect(index.bytes).toBeLessThan(100_000)
})
