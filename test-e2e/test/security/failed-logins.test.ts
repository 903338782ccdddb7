import { expect, it } from 'vitest'
import { measureFailedLogins } from '../../src/bench/logins/main.ts'

it.each([true, false])('a client that fails to log in all the time hurts no other, with TLS: %s', async (tls) => {
  const rate = 200
  // On a busy machine the attempts take longer than planned, so the limits follow the seconds that they took.
  const { seconds, refused, closed, failures, memory, lines } = await measureFailedLogins({ seconds: 5, rate, tls })
  expect(refused + closed).toBeGreaterThan(900)
  // Fifty at once, and then fifty a second, beside the connections that were open already.
  expect(refused).toBeGreaterThan(200)
  expect(refused).toBeLessThan(50 + 50 * seconds + rate)
  expect(failures).toEqual([])
  expect((memory.at(-1) as number) - (memory[0] as number)).toBeLessThan(150)
  // Six lines for each interval of ten seconds.
  expect(lines).toBeLessThanOrEqual(6 * (Math.ceil(seconds / 10) + 1))
})
