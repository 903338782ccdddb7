import { expect, it } from 'vitest'
import { describeMirrors } from '../src/migration/node-migration.ts'

it('a failing mirror causes a health warning only after a minute', () => {
  const topicPartition = { topic: 'orders', partition: 0, source: 'orders', endOffset: 7, sourceEnd: 7 }
  const failing = { ...topicPartition, state: 'copying', problem: 'the source does not answer', warning: null } as const
  expect(describeMirrors([{ ...failing, behindMs: 59_000 }])).toBeNull()
  expect(describeMirrors([{ ...failing, behindMs: 60_000 }])).toBe(
    'The copy of orders-0 is stalled: the source does not answer.',
  )
})
