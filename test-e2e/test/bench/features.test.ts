import { describe, expect, it } from 'vitest'
import { type Cost, isSuperlinear, measure, type Timer, worstFirst } from '../../src/bench/features/growth.ts'

const ITEMS = 1_000

/** Measures a case that takes `cpuUs`. `call` counts its runs from 0. */
function measureGiven(cpuUs: (n: number, call: number) => number): Promise<Cost> {
  let calls = 0
  const own: Timer = async (n) => cpuUs(n, calls++)
  return measure({ items: ITEMS, rounds: 2, own, peer: async (n) => 7_000 + 2 * n })
}

describe('the verdict on growth', () => {
  it('passes a linear case, and leaves out the fixed costs of both sides', async () => {
    const cost = await measureGiven((n) => 500_000 + 5 * n)
    expect(cost).toEqual({ items: ITEMS, smallUs: 5, largeUs: 5, growth: 1, peerUs: 2 })
    expect(isSuperlinear(cost)).toBe(false)
  })

  it('passes a case that sorts', async () => {
    expect(isSuperlinear(await measureGiven((n) => n * Math.log2(n)))).toBe(false)
  })

  it('fails a quadratic case whose fixed costs and warm-up are larger than its work', async () => {
    const cost = await measureGiven((n, call) => (call < 5 ? 9e6 : 1e6) + 5 * n + n ** 2 / 1_000)
    expect(cost.growth).toBeCloseTo(85.8 / 13.8)
    expect(isSuperlinear(cost)).toBe(true)
  })

  it('measures again if every round of 10 N was disturbed', async () => {
    const cost = await measureGiven((n, call) => (call < 10 && n === 10 * ITEMS ? 15 : 5) * n)
    expect(cost.growth).toBe(1)
  })

  it('fails a case that costs twice as much per item with every tenfold input', async () => {
    expect(isSuperlinear(await measureGiven((n) => n ** (1 + Math.log10(2))))).toBe(true)
  })

  it('passes a case whose cost per item has one step, at the size that is beyond it', async () => {
    const cost = await measureGiven((n) => (n > 3 * ITEMS ? 15 : 5) * n)
    expect([cost.items, isSuperlinear(cost)]).toEqual([4 * ITEMS, false])
  })

  it('does not enlarge a quadratic case that already takes long', async () => {
    const cost = await measureGiven((n) => n ** 2)
    expect([cost.items, isSuperlinear(cost)]).toEqual([ITEMS, true])
  })

  it('fails a case whose time does not depend on its items', async () => {
    expect(isSuperlinear(await measureGiven(() => 1_000))).toBe(true)
  })

  it('lists superlinear cases first, and then the worst ratio', () => {
    const cost = (growth: number, ratio: number): Cost => ({
      items: ITEMS,
      smallUs: 1,
      largeUs: growth,
      growth,
      peerUs: growth / ratio,
    })
    const sorted = [cost(2, 0.5), cost(1, 8), cost(1.5, 2), cost(1, 1)]
    expect(sorted.toReversed().toSorted(worstFirst)).toEqual(sorted)
  })
})
