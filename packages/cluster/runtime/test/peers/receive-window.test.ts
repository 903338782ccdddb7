import { expect, test } from 'vitest'
import { ReceiveWindow } from '../../src/peers/dedicated/receive-window.ts'

test('the window follows the throughput within its limits, and never stalls the sender', () => {
  const window = new ReceiveWindow(500, 2000)
  let [credit, nowMs] = [500, 0]
  const sizes = [100, 100_000, 1000, 100, 3000].map((bytesPerSecond) => {
    let size = 0
    for (let frame = 0; frame < 1000 && credit >= 10; frame++) {
      nowMs += 10_000 / bytesPerSecond
      window.measure(10, nowMs)
      window.consume(10)
      const increment = window.refill(1 / 2)
      credit += increment - 10
      if (increment > 0) size = credit
    }
    return size
  })
  expect(sizes).toEqual([500, 2000, expect.closeTo(1000, -2), 500, 2000])
})
