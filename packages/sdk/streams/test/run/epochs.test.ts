import { expect, it } from 'vitest'
import { predatesRestore } from '../../src/run/epochs.ts'

it.each([
  ['elections', { epochs: { a: 3 } }, 900, false],
  ['a restore', { epochs: { a: 3 } }, 100_003, true],
  ['a restore to a point before some elections', { epochs: { a: 900 } }, 100_003, true],
  ['elections in a restored cluster', { epochs: { a: 100_003 } }, 100_900, false],
  ['a return to the original cluster', { epochs: { a: 100_003 } }, 3, true],
  ['a recreated topic', { epochs: { b: 100_003 }, topicIds: { orders: 'b' } }, 0, false],
  ['elections, for state of an earlier release', { topicIds: { orders: 'a' } }, 900, false],
  ['a restore, for state of an earlier release', { topicIds: { orders: 'a' } }, 100_000, true],
  ['a restore, for empty state', {}, 100_000, false],
])('leader epochs tell whether state is obsolete after %s', (_, copy, epoch, isObsolete) => {
  expect(predatesRestore(copy, { a: epoch })).toBe(isObsolete)
})
