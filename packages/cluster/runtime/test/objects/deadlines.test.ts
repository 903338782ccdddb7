import { withDeadlines } from '@millrace/base'
import type { ObjectDone, ObjectSource, Timers } from '@millrace/base'
import { expect, test, vi } from 'vitest'
import { MemoryObjectStore } from '../../src/index.ts'
import { repeated } from './calls.ts'

function timedStore() {
  const [inner, running] = [new MemoryObjectStore(), new Set<() => void>()]
  const timers: Timers = {
    after: (_, run) => {
      running.add(run)
      return { cancel: () => void running.delete(run) }
    },
    endOfTurn: (run) => run(),
  }
  return {
    inner,
    timers,
    running,
    store: withDeadlines(inner, timers, 1000, 'timeout.ms'),
    done: vi.fn<ObjectDone<unknown>>(),
  }
}

test("an upload's deadline is paused while it waits for its source, and cancels the call with EAGAIN when it expires", () => {
  const { inner, running, store, done } = timedStore()
  const [cancel, source] = [vi.fn<() => void>(), vi.fn<ObjectSource>()]
  const upload = vi.spyOn(inner, 'upload').mockReturnValue({ cancel })
  store.upload('a', source, done)
  expect(running.size).toBe(1)
  upload.mock.lastCall?.[1](() => undefined)
  expect(running.size).toBe(0)
  source.mock.lastCall?.[0](null, [])
  for (const expire of running) expire()
  upload.mock.lastCall?.[2](null)
  expect(done.mock.calls.map(([error]) => error?.code)).toEqual(['EAGAIN'])
  expect(cancel).toHaveBeenCalledOnce()
})

test.for([
  [7, 1],
  [24, 4],
  [1024, 10],
] as const)('an upload of %i MiB gets %i times the timeout to complete', ([mebibytes, ms]) => {
  const { inner, timers, running, store, done } = timedStore()
  const [upload, after] = [
    vi.spyOn(inner, 'upload').mockReturnValue({ cancel: () => undefined }),
    vi.spyOn(timers, 'after'),
  ]
  store.upload('a', repeated(new Uint8Array(2 ** 20), mebibytes), done)
  for (let piece = 0; piece <= mebibytes; piece++) upload.mock.lastCall?.[1](() => undefined)
  expect(after.mock.calls.slice(-2).map(([us]) => us)).toEqual([1000, ms * 1000])
  for (const expire of running) expire()
  expect(done.mock.lastCall?.[0]?.message).toContain(`within ${ms} ms; if it is only slow, raise timeout.ms`)
})

test('cancelling and closing leave no timer', () => {
  const { running, store, done } = timedStore()
  store.get('a', null, done).cancel()
  store.remove('a', done)
  expect(running.size).toBe(1)
  store.close()
  expect(running.size).toBe(0)
})
