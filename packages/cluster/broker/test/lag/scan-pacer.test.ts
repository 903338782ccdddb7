import { LIMITS, type Steps, type World } from '@millrace/base'
import { expect, it, vi } from 'vitest'
import { ScanPacer } from '../../src/lag/scan-pacer.ts'

/** Starts a scan of steps that take 1 µs each. */
function startScan(count: number) {
  const time = { nowUs: 0 }
  const timers: (() => void)[] = []
  const after = (delayUs: number, run: () => void) => {
    time.nowUs += delayUs
    timers.push(run)
    return { cancel: () => void timers.pop() }
  }
  function* steps(): Steps {
    for (let at = 0; at < count; at++) {
      time.nowUs++
      yield
    }
  }
  const pacer = new ScanPacer({ clock: { monotonicUs: () => time.nowUs }, timers: { after } } as unknown as World)
  const done = vi.fn<() => void>()
  pacer.run(steps(), done)
  return { pacer, time, timers, done }
}

it('a long scan works for a fifth of the time', () => {
  const count = 10 * LIMITS.lagOffsetsPerTurn
  const { time, timers, done } = startScan(count)
  for (const run of timers) run()
  expect(done).toHaveBeenCalledOnce()
  expect(time.nowUs).toBe(5 * count)
})

it('a short scan does not pause', () => {
  expect(startScan(3).done).toHaveBeenCalledOnce()
})

it('a scan that has ended leaves no timer', () => {
  const { pacer, timers, done } = startScan(LIMITS.lagOffsetsPerTurn)
  pacer.end()
  pacer.pause(done)
  expect(timers).toEqual([])
  expect(done).not.toHaveBeenCalled()
})
