// Tests a leader whose disk becomes slow, and later hangs.
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LEADER, SlowLeader, whyNoSlowDisk } from '../../src/faults/slow-disk/slow-leader.ts'

const missing = whyNoSlowDisk()
const why = missing === null ? '' : ` (skipped: ${missing})`

describe.skipIf(missing !== null)(`a leader${why}`, () => {
  let slow: SlowLeader

  beforeAll(async () => {
    slow = await SlowLeader.prepare()
    await slow.start()
  })

  afterAll(() => slow?.stop())

  it('answers its clients and, without automatic demotion, stays leader when its disk becomes slow', async () => {
    const seen = await slow.suffer({ writesPerSecond: 2, seconds: 10 })
    expect(seen.leaders).toEqual([LEADER])
    expect(seen.acknowledged).toBeGreaterThan(0)
    expect(seen.answersMs.length).toBeGreaterThan(1)
  })

  it('is in sync again without a loss after its disk has hung', async () => {
    await slow.suffer({ writesPerSecond: 0, seconds: 12 })
    expect((await slow.check()).lost).toEqual([])
  })
})
