import { describe, expect, it } from 'vitest'
import { LoopPolicy, RUN_WRITES } from '../../src/journal/loop-policy.ts'

const MS = 1_000
const S = 1_000_000
const LIMIT_US = 2 * MS
const FAST_US = 200

/** A journal that writes as its policy says. */
class Writes {
  readonly policy: LoopPolicy
  nowUs = 0
  blockedUs = 0

  constructor(limitUs = LIMIT_US) {
    this.policy = new LoopPolicy(limitUs)
  }

  get isOnLoop(): boolean {
    return this.policy.isOnLoop(this.nowUs)
  }

  /** One write after a pause. Returns whether it blocked the loop. */
  one(tookUs: number, pauseUs = MS): boolean {
    this.nowUs += pauseUs
    const blocks = this.policy.mayBlock(this.nowUs)
    this.nowUs += tookUs
    if (blocks) this.blockedUs += tookUs
    if (blocks) this.policy.wroteOnLoop(this.nowUs, tookUs)
    else this.policy.wroteOnPool(this.nowUs, tookUs)
    return blocks
  }

  /** Returns how many of the writes blocked the loop. */
  many(count: number, tookUs: number, pauseUs = MS): number {
    return Array.from({ length: count }, () => this.one(tookUs, pauseUs)).filter(Boolean).length
  }

  /** Writes fast until the loop is used, and returns the whole seconds that this took. */
  untilOnLoop(): number {
    const sinceUs = this.nowUs
    while (!this.isOnLoop && this.nowUs - sinceUs < 1_000 * S) this.one(FAST_US, 5 * MS)
    return Math.floor((this.nowUs - sinceUs) / S)
  }
}

function onLoop(): Writes {
  const writes = new Writes()
  writes.untilOnLoop()
  return writes
}

describe('a journal goes to the event loop', () => {
  it('after a run of fast writes', () => {
    const writes = new Writes()
    expect(writes.many(RUN_WRITES, FAST_US)).toBe(0)
    expect(writes.many(1_000, FAST_US)).toBe(1_000)
  })

  it('only after a whole run since the last slow write', () => {
    const writes = new Writes()
    writes.many(RUN_WRITES - 1, FAST_US)
    writes.one(51 * MS)
    expect(writes.many(RUN_WRITES + 1, FAST_US)).toBe(1)
  })

  it('on a busy machine, where most writes wait for a processor', () => {
    const writes = new Writes()
    for (let at = 0; at < RUN_WRITES; at++) writes.one(at % 8 === 0 ? FAST_US : 6 * MS)
    expect(writes.isOnLoop).toBe(true)
  })

  it('never on a disk that is slower than the limit', () => {
    expect(new Writes().many(10_000, LIMIT_US + 1)).toBe(0)
  })

  it('never with a limit of 0, however fast the disk is', () => {
    expect(new Writes(0).many(10_000, 0)).toBe(0)
  })

  it('never if it is seldom written', () => {
    expect(new Writes().many(10_000, FAST_US, 2 * S)).toBe(0)
  })
})

describe('a journal on the event loop', () => {
  it('leaves at the first slow write', () => {
    expect(onLoop().many(1_000, 51 * MS)).toBe(1)
  })

  it.each([2.1, 5, 8, 20, 49])('leaves before writes of %d ms each have blocked for a second', (ms) => {
    const writes = onLoop()
    writes.many(RUN_WRITES / 2, FAST_US)
    writes.many(10_000, ms * MS)
    expect(writes.isOnLoop).toBe(false)
    expect(writes.blockedUs).toBeLessThan(S)
  })

  it('leaves a throttled disk, which takes some writes at once and then none for a while', () => {
    const writes = onLoop()
    for (let at = 0; at < 2 * RUN_WRITES; at++) writes.one(at % 3 === 0 ? 45 * MS : FAST_US)
    expect(writes.isOnLoop).toBe(false)
  })

  it('stays if a write is late now and then', () => {
    const writes = onLoop()
    for (let round = 0; round < 100; round++) expect(writes.many(1, 20 * MS) + writes.many(50, FAST_US)).toBe(51)
  })

  it('blocks for half of the time at most', () => {
    const writes = onLoop()
    const sinceUs = writes.nowUs
    writes.many(100_000, MS, 0)
    expect(writes.isOnLoop).toBe(true)
    expect(writes.blockedUs / (writes.nowUs - sinceUs)).toBeCloseTo(0.5, 2)
  })

  it('saves up little time for blocking while it has not much to write', () => {
    const writes = onLoop()
    writes.many(1_000, FAST_US, 500 * MS)
    expect(writes.many(200, MS, 0)).toBeLessThanOrEqual(151)
  })

  it('does not block after a write on the thread pool has hung', () => {
    const writes = onLoop()
    writes.nowUs += 20 * S
    writes.policy.wroteOnPool(writes.nowUs, 20 * S)
    expect(writes.many(RUN_WRITES + 1, FAST_US)).toBe(1)
  })

  it('tries the disk on the thread pool again after a time without writes', () => {
    const writes = onLoop()
    writes.nowUs += 2 * S
    expect(writes.isOnLoop).toBe(false)
    expect(writes.one(FAST_US)).toBe(false)
    expect(writes.many(RUN_WRITES, FAST_US)).toBe(1)
  })
})

describe('a journal that has left the event loop', () => {
  const setback = (writes: Writes): number => {
    writes.one(100 * MS)
    return writes.untilOnLoop()
  }

  it('waits twice as long each time, up to five minutes', () => {
    const writes = onLoop()
    expect(Array.from({ length: 11 }, () => setback(writes))).toEqual([1, 2, 4, 8, 16, 32, 64, 128, 256, 300, 300])
  })

  it('waits less again after the disk has been fast for long', () => {
    const writes = onLoop()
    for (let round = 0; round < 20; round++) setback(writes)
    writes.many(1_000, FAST_US, 100 * MS)
    expect(setback(writes)).toBe(1)
  })

  it('does not cut its pause short by being quiet', () => {
    const writes = onLoop()
    for (let round = 0; round < 5; round++) setback(writes)
    writes.one(100 * MS)
    writes.one(FAST_US, 2 * S)
    expect(writes.untilOnLoop()).toBe(30)
  })
})
