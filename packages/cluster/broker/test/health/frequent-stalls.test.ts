import { expect, it } from 'vitest'
import { DelayWindow } from '../../src/health/delay-window.ts'

it.each([
  [500, true],
  [1_000, false],
])('a retransmission every %i ms is a lasting delay: %s', (periodMs, isSlow) => {
  const waits = new DelayWindow()
  for (let atMs = 0; atMs < 20_000; atMs += periodMs) {
    waits.begin(atMs)
    waits.end(atMs + 210)
  }
  expect(waits.delay(20_000).lastingMs >= 150).toBe(isSlow)
})
