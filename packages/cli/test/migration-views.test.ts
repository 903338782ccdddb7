import { expect, it } from 'vitest'
import type { MovedTopic } from '@millrace/mirror'
import { leadersViews } from '../src/migration/node-views.ts'

it('a copy that lacks records which the source has deleted is in step, with a warning', () => {
  const warning = 'the source deleted offset 7 before it was copied'
  const place = { topic: 'orders', partition: 0, source: 'orders' }
  const copy = { ...place, state: 'in step', endOffset: 9, sourceEnd: 9, behindMs: 0, problem: null, warning } as const
  const viewOf = leadersViews([{ node: 1, problem: null, copies: [copy] }])
  expect(viewOf({ name: 'orders', partitions: 1 } as MovedTopic)).toMatchObject({
    isInStep: true,
    problems: [],
    warnings: [`orders-0: ${warning}`],
  })
})
