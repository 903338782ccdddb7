import { ANONYMOUS, ClientMeters, type QuotaName, UsageRate } from '@millrace/security'
import { expect, it } from 'vitest'
import { ClientUsage } from '../../src/quotas/client-usage.ts'

function usage(limit: number) {
  const clock = { us: 1_000_000, monotonicUs: () => clock.us, wallMs: () => 0 }
  const quota: QuotaName = 'request_percentage'
  const meters = new ClientMeters(quota, (nowMs) => new UsageRate({ count: 11, lengthMs: 1000 }, nowMs))
  meters.setQuotas([{ entity: { user: null }, limits: new Map([[quota, limit]]) }])
  const created = new ClientUsage({
    clock,
    caller: { principal: ANONYMOUS, host: 'a' },
    clientId: '',
    version: 1,
    produce: null,
    fetch: null,
    request: meters.find('ANONYMOUS', '', 1000),
    maxRequestWaitMs: 1000,
  })
  const work = (ms: number): void => {
    created.begin()
    clock.us += ms * 1000
    created.end()
  }
  return { created, clock, work }
}

it('a client that keeps the node busy for a larger share than its quota has to wait, for a second at most', () => {
  const { created, work } = usage(10)
  work(900)
  // The client has used 0.9 of 10.9 seconds, which is 8 %.
  expect(created.responded()).toBe(0)
  work(200)
  // The client has used 1.1 of 10.1 seconds, which is 11 %.
  expect(created.responded()).toBe(900)
  work(5000)
  expect(created.responded()).toBe(1000)
})

it('the time until the response counts for this response, and nested work counts once', () => {
  const { created, clock } = usage(10)
  expect(created.begin()).toBe(true)
  expect(created.begin()).toBe(false)
  clock.us += 2_000_000
  expect(created.responded()).toBeGreaterThan(0)
  created.end()
  clock.us += 60_000_000
  expect(created.responded()).toBe(0)
})
