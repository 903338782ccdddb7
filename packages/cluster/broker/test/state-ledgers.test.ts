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
