import { expect, test } from 'vitest'
import { afterTicks, everyTick, type Timer, type Timers } from '../../src/index.ts'

class ManualTimers implements Timers {
  nowUs = 0
  private readonly pending = new Set<{ readonly dueUs: number; readonly run: () => void }>()

  after(delayUs: number, run: () => void): Timer {
    const timer = { dueUs: this.nowUs + delayUs, run }
    this.pending.add(timer)
    return { cancel: () => void this.pending.delete(timer) }
  }

  endOfTurn(run: () => void): void {
    this.after(0, run)
  }

  runUntil(endUs: number): void {
    for (; this.nowUs < endUs; this.nowUs++)
      for (const timer of this.pending) if (timer.dueUs <= this.nowUs && this.pending.delete(timer)) timer.run()
  }
}

test.each([
  ['fires on time', 0, 35],
  ['loses only one tick to a pause', 100, 125],
])('a timeout in ticks %s', (_, pauseUs, expectedUs) => {
  const timers = new ManualTimers()
  const fired: number[] = []
  afterTicks(timers, { delayUs: 35, tickUs: 10 }, () => fired.push(timers.nowUs))
  timers.nowUs += pauseUs
  timers.runUntil(200)
  expect(fired).toEqual([expectedUs])
})

test('a timeout can be cancelled after some of its ticks', () => {
  const timers = new ManualTimers()
  const fired: number[] = []
  const timer = afterTicks(timers, { delayUs: 35, tickUs: 10 }, () => fired.push(timers.nowUs))
  timers.runUntil(25)
  timer.cancel()
  timers.runUntil(200)
  expect(fired).toEqual([])
})

test('missed ticks are dropped, and a tick can cancel the next ones', () => {
  const timers = new ManualTimers()
  const fired: number[] = []
  const timer = everyTick(timers, 10, () => {
    if (fired.push(timers.nowUs) === 3) timer.cancel()
  })
  timers.runUntil(15)
  timers.nowUs = 100
  timers.runUntil(200)
  expect(fired).toEqual([10, 100, 110])
})
