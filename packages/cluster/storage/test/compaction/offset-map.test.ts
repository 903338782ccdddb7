import { expect, it } from 'vitest'
import { OffsetMap } from '../../src/compaction/offset-map.ts'
import { sipHash } from '../../src/compaction/siphash.ts'
import { TestRandom } from '../sim-world.ts'

// The digests are from `openssl mac -macopt hexkey:f0f1...ff -macopt c-rounds:1 -macopt d-rounds:3 SIPHASH`.
it.each([
  [0, 'ff3b7a77295045d1c276d753a2d537d9'],
  [1, '152949e3cd514de7f9a2bbed5afe65d6'],
  [4, '7c0d47482a27005d80001415ea2470d2'],
  [7, '3f8b00da90bf7d8c297e473a3ef7c137'],
  [8, '8839247afc57f8859bf432c436537228'],
  [15, '487670cdaa3b2e5e27ea315751610103'],
  [36, '44d18ddad57551f581e587d7715276f6'],
  [200, '16ade0fe453a5a43bf5985552328bc59'],
  [1001, '11553dea13cf07fe8fec353221783a25'],
])('the SipHash of %i bytes equals that of OpenSSL', (length, expected) => {
  const secret = Uint8Array.from({ length: 16 }, (_, at) => 0xf0 + at)
  const bytes = Uint8Array.from({ length }, (_, at) => at * 37)
  const digest = new Int32Array(4)
  sipHash(new Int32Array(secret.buffer), bytes, digest)
  expect(Buffer.from(digest.buffer).toString('hex')).toBe(expected)
})

it('the map tells keys apart that differ in one bit, or only in their length', () => {
  const zeros = Array.from({ length: 600 }, (_, length) => new Uint8Array(length))
  const bits = Array.from({ length: 600 }, (_, bit) => new Uint8Array(75).with(bit >> 3, 1 << (bit & 7)))
  const keys = [...zeros, ...bits]
  const map = new OffsetMap(1 << 20, keys.length, new TestRandom(1))
  keys.forEach((key, offset) => map.put(key, offset))
  expect(keys.map((key) => map.get(key))).toEqual([...keys.keys()])
})

it('two maps have different digests for the same key', () => {
  const random = new TestRandom(1)
  const maps = [new OffsetMap(1024, 1, random), new OffsetMap(1024, 1, random)]
  for (const map of maps) map.put(Buffer.from('key'), 0)
  expect(maps[0]?.['digests']).not.toEqual(maps[1]?.['digests'])
})
