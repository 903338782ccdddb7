import { limitState, STATE_BUDGETS, STATE_KINDS } from '@millrace/base'
import { expect, test } from 'vitest'
import { MemoryLogger } from '../../runtime/src/memory-logger.ts'
import { StateLedgers } from '../src/state-ledgers.ts'

test('the log names the client that creates the most, also when another one is refused', () => {
  const log = new MemoryLogger()
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  let used = 0
  const ledgers = new StateLedgers({ log, clock, stateBudgets: { groups: 1000 } })
  ledgers.track('groups', { usedBytes: () => used, count: () => used })
  const admit = (clientId: string, name: string): boolean =>
    ledgers.admit('groups', { owner: { principal: 'User:a', clientId, address: '::1' }, name, bytes: 1 })
  for (; used < 400; used++) expect(admit('checkout', `g${used}`)).toBe(true)
  used = 1000
  expect([admit('mailer', 'mail'), admit('mailer', 'mail')]).toEqual([false, false])
  expect(log.lines.map(({ fields }) => fields)).toMatchObject([
    { topClient: { clientId: 'checkout', created: 400 }, client: 'mailer', id: 'mail' },
  ])
  expect(ledgers.reports()).toMatchObject([{ kind: 'groups', usedBytes: 1000, budgetBytes: 1000, rejected: 2 }])
})

test.each([0, 1e6])('what is admitted over many restarts loads again when other state grows from %i bytes', (other) => {
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  const ledgers = new StateLedgers({ log: new MemoryLogger(), clock, stateBudgets: { groups: 1e5, total: 2e5 } })
  const claim = { owner: { principal: 'User:a', clientId: 'checkout', address: '::1' }, name: 'g', bytes: 500 }
  ledgers.track('topics', { usedBytes: () => other, count: () => 0 })
  let used = 0
  for (let restarts = 0; restarts < 200; restarts++) {
    const inherited = used
    ledgers.track('groups', { usedBytes: () => used, inheritedBytes: () => inherited, count: () => 0 })
    while (ledgers.admit('groups', { ...claim, isGrowth: restarts > 100 })) used += claim.bytes
  }
  ledgers.track('topics', { usedBytes: () => 1e6, count: () => 0 })
  expect(used).toBeLessThan(ledgers.loadableBytes('groups'))
})

test('a loaded group gains a member above the budget, whatever the other kinds use', () => {
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  const ledgers = new StateLedgers({ log: new MemoryLogger(), clock, stateBudgets: { groups: 1e6, total: 2e6 } })
  ledgers.track('topics', { usedBytes: () => 2e6, count: () => 0 })
  ledgers.track('groups', { usedBytes: () => 1.1e6, inheritedBytes: () => 1.1e6, count: () => 0 })
  const owner = { principal: 'User:a', clientId: 'mailer', address: '::1' }
  expect(ledgers.admit('groups', { owner, name: 'mail', bytes: 1600, isGrowth: true })).toBe(true)
})

test('floods of all kinds stay within the total budget, and leave room for another client', () => {
  using _ = limitState(1e7)
  const ledgers = new StateLedgers({ log: new MemoryLogger(), clock: { monotonicUs: () => 0, wallMs: () => 0 } })
  const claim = (clientId: string, name: string) => ({
    owner: { principal: 'User:a', clientId, address: '::1' },
    name,
    bytes: 5000,
  })
  for (const kind of STATE_KINDS) {
    let used = 0
    ledgers.track(kind, { usedBytes: () => used, count: () => 0 })
    while (ledgers.admit(kind, claim('checkout', `cart-${used}`))) used += 5000
    expect(used).toBeGreaterThan(STATE_BUDGETS[kind] / 10)
  }
  expect(ledgers.spareBytes()).toBeGreaterThan(0)
  expect(STATE_KINDS.filter((kind) => !ledgers.admit(kind, claim('mailer', 'mail')))).toEqual([])
})
