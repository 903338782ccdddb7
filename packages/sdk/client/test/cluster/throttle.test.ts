import { expect, test, vi } from 'vitest'
import { Throttle } from '../../src/cluster/throttle.ts'
import { FakeTime } from '../fake-time.ts'

test.each([
  [0, 60_000],
  [100_000, 160_000],
  [86_400_000, 360_000],
])('with a throttle time of %i ms, a request in flight times out after %i ms', async (throttleTimeMs, dueMs) => {
  const time = new FakeTime()
  const throttle = new Throttle(time.world)
  const expired = vi.fn<() => void>()
  throttle.timeout(60_000, expired)
  throttle.observe({ throttleTimeMs })
  time.skip(dueMs - 30_000)
  await new Promise(setImmediate)
  expect(expired).not.toHaveBeenCalled()
  time.skip(30_000)
  await expect.poll(() => expired.mock.calls).toHaveLength(1)
})
