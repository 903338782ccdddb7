import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { createImage, decodeBatch, type PartitionImage, typedForm } from '../../src/index.ts'

/**
 * A snapshot written by a past release after broker 1 was fenced, with the partitions as that release reported them.
 */
interface Released {
  readonly release: string
  readonly snapshot: string
  readonly partitions: readonly Partial<PartitionImage>[]
}

const RECORDED = readFileSync(new URL('released-snapshots.json', import.meta.url), 'utf8')
// The recorded JSON calls `lastNonIsrElectionEpoch` by its former name. The snapshots need no such fix, because they
// identify the field by its tag.
const RELEASED = JSON.parse(RECORDED.replaceAll('"lineEpoch"', '"lastNonIsrElectionEpoch"')) as Released[]

test.each(RELEASED)('a snapshot of release $release loads, and is written again with the same records', (released) => {
  const bytes = Buffer.from(released.snapshot, 'base64')
  const image = createImage()
  const loader = image.loader()
  for (const byte of bytes) {
    loader.push(Uint8Array.of(byte))
    loader.step(1)
  }
  loader.finish(50)
  expect([...image.topics.values()].flatMap(({ partitions }) => partitions)).toMatchObject(released.partitions)
  expect([...image.partitionsByCondition('leaderless')].map(({ topic }) => topic)).toEqual(['single'])
  expect(decodeBatch(Buffer.concat([...image.snapshotParts(2)]))).toEqual(decodeBatch(bytes).map(typedForm))
})
