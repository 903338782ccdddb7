import { expect, test } from 'vitest'
import { MemoryLogger } from '../../runtime/src/memory-logger.ts'
import { StateBudget } from '../src/state-budget.ts'

test('the log names the client that creates the most, also when another one is refused', () => {
  const log = new MemoryLogger()
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  let used = 0
  const budget = new StateBudget(
    { log, clock },
    { name: 'groups', fix: 'prune', usedBytes: () => used, budgetBytes: () => 1000 },
  )
  for (; used < 1000; used++) expect(budget.admit(`g${used}`, used % 4 === 1 ? 'checkout' : `app-${used}`)).toBe(true)
  expect(budget.admit('mail', 'mailer')).toBe(false)
  expect(log.lines.map(({ fields }) => fields)).toMatchObject([
    { topClient: 'checkout', usedBytes: 600 },
    { topClient: 'checkout', client: 'mailer', id: 'mail' },
  ])
  expect(budget.usage()).toEqual({ usedBytes: 1000, budgetBytes: 1000, refusals: 1 })
})
