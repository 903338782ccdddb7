import { expect, it } from 'vitest'
import { measureFailedLogins } from '../../src/bench/logins/main.ts'

it.each([true, false])('a client whose logins keep failing does not affect others, with TLS: %s', async (tls) => {
  const rate = 200
  // The limits below scale with the actual duration, because a busy machine takes longer than planned.
  const { seconds, refused, closed, failures, memory, lines } = await measureFailedLogins({ seconds: 5, rate, tls })
  expect(refused + closed).toBeGreaterThan(900)
  // The node rate-limits failed logins to a burst of 50 and then 50 per second. Allow one more second's worth of
  // attempts (`rate`), for connections that were already open.
  expect(refused).toBeGreaterThan(200)
  expect(refused).toBeLessThan(50 + 50 * seconds + rate)
  expect(failures).toEqual([])
  expect((memory.at(-1) as number) - (memory[0] as number)).toBeLessThan(150)
  // The node logs at most six lines every ten seconds.
  expect(lines).toBeLessThanOrEqual(6 * (Math.ceil(seconds / 10) + 1))
})
