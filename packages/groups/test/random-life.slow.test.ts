import * as fc from 'fast-check'
import { expect, inject, test } from 'vitest'
import { RandomLife } from './random-life.ts'
import type { Step } from './random-life.ts'

const WEIGHTS: Readonly<Record<Step['kind'], number>> = {
  beat: 12,
  join: 6,
  leave: 3,
  commit: 12,
  commitInTransaction: 8,
  endTransaction: 8,
  recreate: 3,
  advance: 6,
  quietDays: 6,
  emptyDays: 3,
  jump: 2,
  failOver: 4,
  wrongStart: 1,
  lateStart: 1,
}

const step: fc.Arbitrary<Step> = fc.record({
  kind: fc.oneof(
    ...Object.entries(WEIGHTS).map(([kind, weight]) => ({ weight, arbitrary: fc.constant(kind as Step['kind']) })),
  ),
  who: fc.integer({ min: 0, max: 11 }),
  amount: fc.integer({ min: 0, max: 99 }),
})

test('whatever happens, a group has the last acknowledged offset of each topic id, no partition has two owners, and the log gives the same state', () => {
  let committed = 0
  fc.assert(
    fc.property(fc.array(step, { minLength: 10, maxLength: 120, size: 'max' }), (steps) => {
      const life = new RandomLife()
      for (const one of steps) life.do(one)
      committed += life.committed
    }),
    { numRuns: 25 * inject('depth') },
  )
  expect(committed).toBeGreaterThan(250 * inject('depth'))
})
