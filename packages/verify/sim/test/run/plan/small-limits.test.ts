import { LIMIT_TABLE, type LimitName, type World } from '@millrace/base'
import type { Violation } from '@millrace/history-checker'
import { describe, expect, it } from 'vitest'
import { describeExcess } from '../../../src/invariants/limit-checks.ts'
import { withSmallStack } from '../../../src/invariants/small-stack.ts'
import { describePlan } from '../../../src/run/seeds/single-seed.ts'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { shrink } from '../../../src/run/seeds/shrink.ts'
import { tableValues, withSmallLimits } from '../../../src/run/plan/small-limits.ts'

const { limits: _, ...usual } = drawPlan(1)
const plans = Array.from({ length: 100 }, (_none, seed) => withSmallLimits({ ...usual, seed }))
const small = plans.filter(({ limits }) => limits !== undefined)

describe('small limits', () => {
  it('are in about half of the plans, and some of these have a small stack', () => {
    expect(small.length).toBeGreaterThan(35)
    expect(small.length).toBeLessThan(65)
    expect(new Set(small.map(({ limits }) => limits?.stackFrames === undefined)).size).toBe(2)
  })

  it('cover every limit, with values between its minimum and its default', () => {
    const drawn = small.flatMap(({ limits }) => Object.entries(tableValues(limits))) as [LimitName, number][]
    expect(new Set(drawn.map(([name]) => name))).toEqual(new Set(Object.keys(LIMIT_TABLE)))
    expect(drawn.filter(([name, is]) => is < LIMIT_TABLE[name].min || is > LIMIT_TABLE[name].value)).toEqual([])
  })

  it('are reduced to those that a violation needs, and described', async () => {
    const plan = small.find(({ limits }) => limits?.openFiles !== undefined) as Plan
    const smallest = await shrink(plan, 1, async ({ limits }) => limits?.openFiles !== undefined)
    expect(describePlan(smallest)).toContain(`\nsmall limits: openFiles ${plan.limits?.openFiles}\n`)
  })
})

describe('the memory that a component retains', () => {
  const views = Array.from({ length: 4 }, () => new Uint8Array(1000).subarray(0, 10))

  it('is the whole buffers behind its views', () => {
    expect(describeExcess({ views, limitBytes: 100, spareBuffers: 1 })).toMatch('keeps 4000 bytes in 4 buffers')
    expect(describeExcess({ views: views.map((view) => view.slice()), limitBytes: 100, spareBuffers: 0 })).toBeNull()
  })

  it('counts a shared buffer once and ignores spare buffers', () => {
    expect(describeExcess({ views: [...views, ...views], limitBytes: 0, spareBuffers: 4 })).toBeNull()
  })
})

it('a small stack overflows in a recursion over a short list, and names the function', () => {
  const found: Violation[] = []
  const world = { disk: { open: () => {} } } as unknown as World
  const { disk } = withSmallStack(world, 100, (violation) => found.push(violation))
  const search = (left: number): void => (left === 0 ? disk.open('/a', 'read', () => {}) : search(left - 1))
  search(10)
  expect(found).toEqual([])
  search(100)
  expect(found[0]?.message).toMatch('101 times search')
})
