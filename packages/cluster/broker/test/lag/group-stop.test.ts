import type { GroupView } from '@millrace/groups'
import { expect, test } from 'vitest'
import { findStop } from '../../src/lag/group-stop.ts'
import type { Position } from '../../src/lag/types.ts'

test.each([
  [52, { cause: { clientId: 'first' }, failure: { error: 'RangeError' } }],
  [53, { cause: { clientId: 'second' }, failure: null }],
])('a failure at offset 52 explains a later stop only if the group has not got past it (%i)', (offset, stop) => {
  const causes = [
    { reason: 'left', clientId: 'first', detail: 'failed with RangeError at offset 52 of orders-0' },
    { reason: 'left', clientId: 'second', detail: '' },
  ]
  const group = { isAbandoned: true, idleSinceMs: 0, rebalances: [{ causes }] } as unknown as GroupView
  expect(findStop(group, [{ topic: 'orders', partition: 0, offset } as Position], 0)).toMatchObject(stop)
})
