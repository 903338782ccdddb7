import { describe, expect, it } from 'vitest'
import { LOADS, SEGMENT_BYTES } from '../../src/bench/versus/loads.ts'
import type { Window } from '../../src/bench/versus/measured-cluster.ts'
import { StillColdError, Turns } from '../../src/bench/versus/turns.ts'

const WARM: Window = {
  done: 0,
  seconds: 1,
  samples: [],
  perSecond: 1,
  p99Ms: 1,
  cpuUs: 1,
  compilerShare: 0,
  amplification: 3,
  residentMb: 1,
}

/** A cluster whose windows have their number, from 1, in `done`. */
function scripted(
  play: (number: number, rate: number, seconds: number) => Partial<Window>,
): Parameters<Turns['warmWindow']>[0] {
  let done = 0
  return {
    name: 'Kafka',
    favorCompilers: () => {},
    sync: () => 0,
    window: async ({ rate }, seconds) => ({ ...WARM, done: ++done, ...play(done, rate, seconds) }),
  }
}

describe('the windows of a comparison', () => {
  it('does not count a lull between two cold windows', async () => {
    const cluster = scripted((number) => ({ compilerShare: [1, 3].includes(number) ? 0.4 : 0.01 }))
    expect(await new Turns(LOADS.bulk, 1, 10).warmWindow(cluster)).toMatchObject({ done: 5 })
  })

  it.each([
    { done: 1e6, windows: 2 },
    { done: 5_000, windows: 6 },
    { done: 0, windows: 12 },
  ])('warms V8 up for $windows windows of $done operations', async ({ done, windows }) => {
    let played = 0
    await new Turns(LOADS.bulk, 5, 10).warmUpV8(scripted((number) => ((played = number), { done })))
    expect(played).toBe(windows)
  })

  it('gives no figure if the JVM stays cold', async () => {
    const cluster = scripted(() => ({ compilerShare: 0.4 }))
    await expect(new Turns(LOADS.bulk, 1, 10).warmWindow(cluster)).rejects.toThrow(StillColdError)
  })
})

describe('the rising rate', () => {
  const highestRate = (play: Parameters<typeof scripted>[0]): Promise<number> =>
    new Turns(LOADS.ramp, 1, 10).highestRate(scripted(play))

  it.each([
    [15_000, 14_000],
    [8_000, 8_000],
    [5_000, 0],
  ])('finds the last step below a capacity of %i', async (capacity, found) => {
    expect(await highestRate((_, rate) => ({ p99Ms: rate > capacity ? 500 : 5 }))).toBe(found)
  })

  it('does not report a rate that fails in the third retention cycle', async () => {
    const cycleBytes = LOADS.ramp.partitions * SEGMENT_BYTES
    const play = (_: number, rate: number, seconds: number): Partial<Window> => {
      const capacity = rate * seconds * LOADS.ramp.recordBytes > 2.9 * cycleBytes ? 15_000 : 50_000
      return { p99Ms: rate > capacity ? 500 : 5 }
    }
    expect(await highestRate(play)).toBe(14_000)
  })

  it('follows a capacity that changes between rounds', async () => {
    const turns = new Turns(LOADS.ramp, 1, 10)
    let capacity = 0
    const cluster = scripted((_, rate) => ({ p99Ms: rate > capacity ? 500 : 5 }))
    const found = []
    for (capacity of [15_000, 15_000, 30_000, 5_000, 21_000, 13_000]) found.push(await turns.highestRate(cluster))
    expect(found).toEqual([14_000, 14_000, 29_000, 0, 20_000, 12_000])
  })

  it('ends neither at one stall nor at cold windows', async () => {
    const play = (number: number, rate: number): Partial<Window> =>
      [4, 5, 6].includes(number)
        ? { p99Ms: 500, compilerShare: 0.4 }
        : { p99Ms: number === 2 || rate > 15_000 ? 500 : 5 }
    expect(await highestRate(play)).toBe(14_000)
  })
})
