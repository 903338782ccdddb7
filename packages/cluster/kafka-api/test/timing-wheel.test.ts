import type { Timers } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { Deadline, TimingWheel } from '../src/timing-wheel.ts'
import { VirtualTime } from '@millrace/sim-world'

class Recorded extends Deadline {
  at = -1
  private readonly time: VirtualTime
  private readonly onExpire: () => void

  constructor(time: VirtualTime, onExpire: () => void = () => {}) {
    super()
    this.time = time
    this.onExpire = onExpire
  }

  expire(): void {
    this.at = this.time.monotonicUs() / 1000
    this.onExpire()
  }
}

describe('the timing wheel', () => {
  test('expires each deadline at most two ticks late, over several revolutions', () => {
    const time = new VirtualTime()
    const wheel = new TimingWheel(time, time)
    time.pass(3)
    const delays = [0, 1, 10, 11, 500, 5_000, 10_239, 10_240, 10_250, 25_000, 60_000]
    const deadlines = delays.map((delay) => {
      const deadline = new Recorded(time)
      wheel.add(deadline, delay)
      return deadline
    })
    time.pass(70_000)
    deadlines.forEach(({ at }, i) => {
      const due = 3 + (delays[i] as number)
      expect(at).toBeGreaterThanOrEqual(due)
      expect(at).toBeLessThanOrEqual(due + 20)
    })
    expect(wheel.size).toBe(0)
  })

  test('uses one timer for all deadlines, and none when it is empty', () => {
    const time = new VirtualTime()
    const wheel = new TimingWheel(time, time)
    expect(time.pendingTimers).toBe(0)
    const deadlines = Array.from({ length: 1000 }, () => new Recorded(time))
    for (const deadline of deadlines) wheel.add(deadline, 100)
    expect(time.pendingTimers).toBe(1)
    for (const deadline of deadlines) deadline.cancel()
    time.pass(1000)
    expect(time.pendingTimers).toBe(0)
    expect(deadlines.every(({ at }) => at === -1)).toBe(true)
  })

  test('sleeps through empty slots, and wakes for an earlier deadline', () => {
    const time = new VirtualTime()
    let timers = 0
    const after: Timers['after'] = (delayUs, run) => {
      timers++
      return time.after(delayUs, run)
    }
    const wheel = new TimingWheel(time, { after, endOfTurn: (run) => time.endOfTurn(run) })
    const [far, near] = [new Recorded(time), new Recorded(time)]
    wheel.add(far, 1000)
    time.pass(205)
    wheel.add(near, 15)
    time.pass(1000)
    expect([near.at, far.at]).toEqual([220, 1000])
    expect(timers).toBeLessThan(15)
  })

  test('does not expire a deadline that another one of the same tick has added again', () => {
    const time = new VirtualTime()
    const wheel = new TimingWheel(time, time)
    const second: Recorded = new Recorded(time)
    const first: Recorded = new Recorded(time, () => wheel.add(second, 100))
    wheel.add(second, 50)
    wheel.add(first, 50)
    time.pass(80)
    expect(first.at).toBeGreaterThan(0)
    expect(second.at).toBe(-1)
    time.pass(200)
    expect(second.at).toBeGreaterThanOrEqual(150)
  })

  test('expires all due deadlines at once after a pause of minutes', () => {
    const time = new VirtualTime()
    const wheel = new TimingWheel(time, time)
    const near = new Recorded(time)
    const far = new Recorded(time)
    wheel.add(near, 20)
    wheel.add(far, 600_000)
    time.pass(300_000)
    const late = new Recorded(time)
    wheel.add(late, 20)
    expect(near.at).toBeGreaterThan(0)
    expect(far.at).toBe(-1)
    time.pass(301_000)
    expect(far.at).toBeGreaterThanOrEqual(600_000)
    expect(late.at).toBeLessThan(300_100)
  })
})
