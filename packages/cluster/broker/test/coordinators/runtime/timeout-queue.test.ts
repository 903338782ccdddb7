import { expect, test } from 'vitest'
import { TimeoutQueue } from '../../../src/coordinators/runtime/timeout-queue.ts'
import { VirtualTime } from '@millrace/sim-world'

class Entry {
  isDone = false
  timeouts = 0

  timedOut(): void {
    this.timeouts++
    this.isDone = true
  }
}

function add(count: number, to: { readonly time: VirtualTime; readonly queue: TimeoutQueue }, everyMs = 0): Entry[] {
  return Array.from({ length: count }, () => {
    const entry = new Entry()
    to.queue.add(entry)
    to.time.pass(everyMs)
    return entry
  })
}

function emptyQueue(): { readonly time: VirtualTime; readonly queue: TimeoutQueue } {
  const time = new VirtualTime()
  return { time, queue: new TimeoutQueue({ clock: time, timers: time }, 1000) }
}

test('each entry times out once, in the order in which it was added, with a single timer', () => {
  const { time, queue } = emptyQueue()
  const entries = add(5, { time, queue }, 100)
  expect(time.pendingTimers).toBe(1)
  time.pass(500)
  expect(entries.map(({ timeouts }) => timeouts)).toEqual([1, 0, 0, 0, 0])
  time.pass(1000)
  expect(entries.map(({ timeouts }) => timeouts)).toEqual([1, 1, 1, 1, 1])
  expect(time.pendingTimers).toBe(0)
})

test('finished entries do not time out, and without other entries the timer is not renewed', () => {
  const { time, queue } = emptyQueue()
  const entries = add(3000, { time, queue })
  for (const entry of entries.slice(0, 2000)) entry.isDone = true
  queue.removeDone()
  time.pass(1001)
  expect(entries.filter(({ timeouts }) => timeouts === 1)).toEqual(entries.slice(2000))
  const [last] = add(1, { time, queue })
  if (last !== undefined) last.isDone = true
  queue.removeDone()
  time.pass(1001)
  expect(last?.timeouts).toBe(0)
  expect(time.pendingTimers).toBe(0)
})

test("an entry gets its full timeout while sharing an earlier entry's timer, and clear cancels that timer", () => {
  const { time, queue } = emptyQueue()
  for (const entry of add(1, { time, queue }, 600)) entry.isDone = true
  queue.removeDone()
  const [second] = add(1, { time, queue }, 999)
  expect(second?.timeouts).toBe(0)
  time.pass(2)
  expect(second?.timeouts).toBe(1)
  add(1, { time, queue })
  queue.clear()
  expect(time.pendingTimers).toBe(0)
})
