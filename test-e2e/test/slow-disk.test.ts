// The disk of a leader becomes slow, and later hangs, while its journal is written on the event loop.
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { LEADER, SlowLeader, whyNoSlowDisk } from '../src/slow-disk/slow-leader.ts'

const missing = whyNoSlowDisk()
const why = missing === null ? '' : ` (skipped: ${missing})`
/** So high that the disk of a busy machine counts as fast. */
const LIMIT_MS = 15

describe.skipIf(missing !== null)(`a leader whose journal is on the event loop${why}`, () => {
  let slow: SlowLeader

  beforeAll(async () => {
    slow = await SlowLeader.prepare([`journal.event.loop.limit.ms=${LIMIT_MS}`])
    await slow.start()
  })

  afterAll(() => slow?.stop())

  it('leaves the loop when its disk becomes slow, answers its clients and stays leader', async () => {
    await slow.untilOnLoop()
    // So slow that a single write shows it.
    const seen = await slow.suffer({ writesPerSecond: 2, seconds: 10 })
    expect(seen).toMatchObject({ onLoopAtEnd: false, leaders: [LEADER] })
    expect(seen.acknowledged).toBeGreaterThan(0)
    expect(seen.answersMs.length).toBeGreaterThan(1)
  })

  it('returns to the loop, and is in sync again without a loss after its disk has hung', async () => {
    await slow.untilOnLoop()
    await slow.suffer({ writesPerSecond: 0, seconds: 12 })
    expect((await slow.check()).lost).toEqual([])
  })
})
