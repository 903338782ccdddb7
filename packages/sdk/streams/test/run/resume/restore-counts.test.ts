import type { TopicMetadata } from '@millrace/client'
import { expect, it } from 'vitest'
import { predatesRestore, type RestoreCounts, restoreCounts } from '../../../src/run/resume/restore-counts.ts'

function counts(topicId: string, leaderEpoch: number): RestoreCounts {
  return restoreCounts([{ topicId, partitions: [{ leaderEpoch }] } as unknown as TopicMetadata])
}

it.each([
  ['elections', { restores: counts('a', 3) }, 900, false],
  ['a restore', { restores: counts('a', 3) }, 100_003, true],
  ['a restore to a point before some elections', { restores: counts('a', 900) }, 100_003, true],
  ['elections in a restored cluster', { restores: counts('a', 100_003) }, 100_900, false],
  ['a second restore', { restores: counts('a', 100_900) }, 200_003, true],
  ['a return to the original cluster', { restores: counts('a', 100_003) }, 3, true],
  ['a recreated topic', { restores: counts('b', 100_003), topicIds: { orders: 'b' } }, 0, false],
  ['elections, for state of an earlier release', { topicIds: { orders: 'a' } }, 900, false],
  ['a restore, for state of an earlier release', { topicIds: { orders: 'a' } }, 100_000, true],
  ['a restore, for empty state', {}, 100_000, false],
])('leader epochs tell whether state is obsolete after %s', (_, copy, epoch, isObsolete) => {
  expect(predatesRestore(copy, counts('a', epoch))).toBe(isObsolete)
})
