import { expect, it } from 'vitest'
import { SourceTime } from '../../src/task/event-time.ts'

it('a task that said that it is idle does not hold back event time after a restart', () => {
  const tasks = ['0_0', '0_1']
  const before = new SourceTime({ idleMs: 10, tasks, now: 0, times: {} })
  before.marker({ from: '0_0', time: 5000, isIdle: false }, 0)
  before.marker({ from: '0_1', time: null, isIdle: true }, 0)
  before.update(0)
  expect(before.time).toBe(5000)
  const after = new SourceTime({ idleMs: 10, tasks, now: 100, times: before.times() })
  after.marker({ from: '0_0', time: 6000, isIdle: false }, 100)
  after.update(100)
  expect(after.time).toBe(6000)
})
