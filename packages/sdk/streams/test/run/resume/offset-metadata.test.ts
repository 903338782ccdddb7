import { expect, it } from 'vitest'
import {
  abridge,
  encodeMetadata,
  isTooLong,
  readCommitMetadata,
  readWatermarks,
} from '../../../src/run/resume/offset-metadata.ts'

function commitOf(partitions: number): Parameters<typeof abridge>[0] {
  const offsets = Array.from({ length: partitions }, (_, partition) => ((partition + 1) ** 3 * 7_919) % 9_999_999_967)
  const details = { offset: 7, task: { offsets, rewinds: offsets.map(() => 0) }, start: [3, 0] } as const
  return { topic: 'events', partition: 0, offset: 7, metadata: encodeMetadata([['read', { '': [5, 6] }]], details) }
}

it('abridges the offsets of a thousand partitions to the size that brokers accept', () => {
  expect([100, 1_000].map(commitOf).map(isTooLong)).toEqual([false, true])
  const abridged = abridge(commitOf(1_000))
  expect(abridged.metadata?.length).toBeLessThanOrEqual(4_096)
  expect(readCommitMetadata(abridged)).toMatchObject({ offset: 7, start: [3, 0] })
  expect(readWatermarks(abridged)).toEqual([['read', { '': [5, 6] }]])
})
