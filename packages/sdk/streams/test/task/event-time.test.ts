import { expect, it } from 'vitest'
import { InputWatermark, RepartitionWatermark } from '../../src/task/event-time.ts'

const HOUR = 3_600_000
const CAUGHT_UP = { hasUnread: false }
const at = (now: number) => ({ now, realTime: now })

it('a task that said that it is idle holds back the watermark only for the idle time after a restart', () => {
  const tasks = ['0_0', '0_1']
  const before = new RepartitionWatermark(tasks, 0, { idleMs: 10, now: 0, times: {} })
  before.marker({ from: '0_0', time: 5000, isIdle: false }, 0)
  before.marker({ from: '0_1', time: null, isIdle: true }, 0)
  before.update(at(0), CAUGHT_UP)
  const after = new RepartitionWatermark(tasks, 0, { idleMs: 10, now: 100, times: before.snapshot() })
  after.marker({ from: '0_0', time: 6000, isIdle: false }, 100)
  after.update(at(100), CAUGHT_UP)
  expect(after.time).toBe(5000)
  after.update(at(110), CAUGHT_UP)
  expect(after.time).toBe(6000)
})

it('the task of an added partition counts from its first marker on', () => {
  const watermark = new RepartitionWatermark(['0_0'], 0, { idleMs: 10, now: 0, times: {} })
  watermark.marker({ from: '0_1', time: 1000, isIdle: false }, 0)
  watermark.marker({ from: '0_0', time: 5000, isIdle: false }, 0)
  watermark.update(at(0), CAUGHT_UP)
  expect(watermark.time).toBe(1000)
})

it.each([-3, 3])(
  'a record that is off by %i hours during a restart leaves the idle clock behind real time',
  (hours) => {
    const before = new InputWatermark({ idleMs: 10, now: 0, times: {} })
    before.record(0, 0, at(0))
    const after = new InputWatermark({ idleMs: 10, now: 100, times: before.snapshot() })
    after.record(hours * HOUR, 0, at(100))
    after.update(at(1000), CAUGHT_UP)
    expect(after).toMatchObject({ isIdle: true, clock: 990 })
  },
)

it('a restart keeps the lag of an input that is hours behind', () => {
  const before = new InputWatermark({ idleMs: 10, now: 0, times: {} })
  before.update(at(0), CAUGHT_UP)
  before.record(0, 0, at(3 * HOUR))
  const after = new InputWatermark({ idleMs: 10, now: 3 * HOUR + 100, times: before.snapshot() })
  after.record(50, 50, at(3 * HOUR + 100))
  after.update(at(3 * HOUR + 1000), CAUGHT_UP)
  expect(after.clock).toBe(990)
})

it('the idle clock follows real time after the machine was suspended', () => {
  const watermark = new InputWatermark({ idleMs: 10, now: 0, times: {} })
  watermark.record(48 * HOUR, 48 * HOUR, { now: 0, realTime: 48 * HOUR })
  watermark.update({ now: 1000, realTime: 48 * HOUR + 1000 }, CAUGHT_UP)
  expect(watermark.clock).toBe(48 * HOUR + 990)
})
