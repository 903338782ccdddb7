import { expect, it } from 'vitest'
import { InputWatermark, StepWatermark } from '../../src/task/event-time.ts'

const YEAR_MS = 365 * 86_400_000

it('a partition that receives only implausible timestamps becomes idle, and does not hold back the others', () => {
  const options = { idleMs: 60_000, now: 0, times: {} }
  const healthy = new InputWatermark(options)
  const broken = new InputWatermark(options)
  const step = new StepWatermark([healthy, broken], { lateMs: 0, delayMs: 0 }, -Infinity)
  for (let now = 0; now <= 600_000; now += 10_000) {
    const clock = { now, realTime: now }
    healthy.record(now, now, clock)
    broken.record(now === 0 ? now : now + YEAR_MS, now, clock)
    for (const input of [healthy, broken]) input.update(clock, { hasUnread: false })
    step.advance(clock)
  }
  expect(step.closed).toBe(600_000)
})
