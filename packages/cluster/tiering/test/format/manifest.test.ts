import { SeededRandom } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import {
  decodeManifest,
  decodePage,
  encodeManifest,
  encodePage,
  type Manifest,
  newObjectName,
  objectKey,
  parseObjectKey,
  parseObjectName,
  topicPrefix,
} from '../../src/index.ts'

const partition = { topic: 'a.b-c', topicId: 'AAAAAAAAAAAAAAAAAAAAAQ', partition: 12 }
const name = 'segments/0000000003-000000000017-9f3c5a0e71b2d468.seg'
const segment = {
  name,
  baseOffset: 5,
  endOffset: 9,
  bytes: 70,
  maxTimestamp: -1,
  indexBytes: 9,
  lastEpoch: 2,
  uploadedMs: 1,
}
const offsets = { leaderEpoch: 3, version: 17, startOffset: 6, endOffset: 9, lastEpoch: 2 }
const manifest: Manifest = { ...partition, ...offsets, pages: [], segments: [segment] }

describe('a manifest', () => {
  it('and a page are read as they were written', () => {
    expect(decodeManifest(encodeManifest(manifest))).toEqual(manifest)
    expect(decodePage(encodePage([segment]))).toEqual([segment])
  })

  it('is rejected with its key if any byte is changed or missing', () => {
    const bytes = encodeManifest(manifest)
    for (const [at, byte] of bytes.entries())
      for (const damaged of [bytes.with(at, byte ^ 1), bytes.subarray(0, at)])
        expect(() => decodeManifest(damaged, 'the/key')).toThrow(/invalid manifest.*the\/key/s)
  })

  it.each([
    [{ segments: [segment, segment] }, 'out of order'],
    [{ endOffset: 8 }, 'above the end offset'],
    [{ segments: [{ ...segment, name: `../0/${name}` }] }, 'invalid name'],
    [{ startOffset: Number.NaN }, 'startOffset of a manifest'],
  ])('is rejected if it contradicts itself: %#', (change, problem) => {
    expect(() => decodeManifest(encodeManifest({ ...manifest, ...change }))).toThrow(problem)
  })
})

describe('keys', () => {
  it('name the partition, the leader epoch and the version', () => {
    const key = `topics/a.b-c~AAAAAAAAAAAAAAAAAAAAAQ/12/${name}`
    expect(objectKey(partition, name)).toBe(key)
    expect(parseObjectKey(key)).toEqual({ ...partition, name })
    expect(parseObjectName(name)).toEqual({ kind: 'segment', leaderEpoch: 3, version: 17 })
    expect(parseObjectName(`${name}.bak`)).toBeNull()
  })

  it('sort manifests by epoch and version, and before what they refer to', () => {
    const random = new SeededRandom('keys')
    const objects = [
      ['manifest', 9, 9],
      ['manifest', 9, 10],
      ['manifest', 10, 1],
      ['page', 0, 1],
      ['segment', 0, 1],
    ] as const
    const names = objects.map(([kind, leaderEpoch, version]) => newObjectName(kind, { leaderEpoch, version }, random))
    expect(names.toSorted()).toEqual(names)
  })

  it('of the longest topic name fit into a file system', () => {
    expect(topicPrefix({ ...partition, topic: 'x'.repeat(249) }).length).toBeLessThan(255)
  })
})
