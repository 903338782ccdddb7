import { expect, it } from 'vitest'
import { aboutCopies } from '../src/migration/node-migration.ts'

it('a copy that fails is a warning of its node only after a minute', () => {
  const place = { topic: 'orders', partition: 0, source: 'orders', endOffset: 7, sourceEnd: 7 }
  const failing = { ...place, state: 'copying', problem: 'the source does not answer', warning: null } as const
  expect(aboutCopies([{ ...failing, behindMs: 59_000 }])).toBeNull()
  expect(aboutCopies([{ ...failing, behindMs: 60_000 }])).toBe(
    'The copy of orders-0 is stalled: the source does not answer.',
  )
})
