import { concatBytes, IoError, overrideLimits } from '@millrace/base'
import { encodeBatch, setMaxTimestamp } from '@millrace/records'
import { expect, it } from 'vitest'
import { decodeSegmentIndex, decodeSegmentObject, SegmentObjectWriter } from '../../src/format/segment-object.ts'

const IDENTITY = { topicId: 'AAECAwQFBgcICQoLDA0ODw', partition: 7 }
const batch = (baseOffset: number, leaderEpoch: number, timestamp: number): Uint8Array =>
  new Uint8Array(encodeBatch([{ timestamp, key: null, value: Uint8Array.of(1) }], { baseOffset, leaderEpoch }))
const BATCHES = [batch(16, 2, 0x300), batch(17, 2, 0x100), batch(18, 3, 0x200)]
const ABORTED = [
  { producerId: 9, firstOffset: 17, lastOffset: 18 },
  { producerId: 8, firstOffset: 5, lastOffset: 32 },
]
/**
 * A golden trailer that must stay readable, because buckets keep objects for years. Its lines are the index entries and
 * the footer.
 */
const TRAILER = new Uint8Array(
  Buffer.from(
    `0000000000000012 000000000000008a 0000000000000300 00000002 063369ae
     0000000000000013 00000000000000cf 0000000000000200 00000003 c4a542e1
     0000000000000009 0000000000000011 0000000000000012 0000000000000005
     0000000000000008 0000000000000005 0000000000000020 0000000000000005
     000102030405060708090a0b0c0d0e0f 00000007 0000000000000010 00000002 00000002 5271ab95 00000001 4d525347`.replace(
      /\s/g,
      '',
    ),
    'hex',
  ),
)
const OBJECT = concatBytes([...BATCHES, TRAILER])

function written(parts: readonly Uint8Array[]): ReturnType<SegmentObjectWriter['finish']> {
  const writer = new SegmentObjectWriter(IDENTITY)
  for (const part of parts) writer.add([part])
  return writer.finish(ABORTED.toReversed())
}

it('format version 1 has these bytes, however the batches arrive', () => {
  const segment = { baseOffset: 16, endOffset: 19, bytes: 207, indexBytes: 176, maxTimestamp: 0x300, lastEpoch: 3 }
  expect(written(BATCHES)).toEqual({ trailer: TRAILER, segment })
  expect(written([concatBytes(BATCHES)]).trailer).toEqual(TRAILER)
  expect(decodeSegmentObject(OBJECT)).toEqual({
    ...IDENTITY,
    baseOffset: 16,
    endOffset: 19,
    batches: BATCHES,
    aborted: ABORTED,
  })
})

it('every changed byte and every truncation is detected', () => {
  OBJECT.forEach((byte, at) => {
    expect(() => decodeSegmentObject(OBJECT.with(at, byte ^ 0x80))).toThrow(IoError)
    expect(() => decodeSegmentObject(OBJECT.subarray(0, at))).toThrow(IoError)
    expect(() => decodeSegmentObject(OBJECT.subarray(at + 1))).toThrow(IoError)
  })
})

it('a later format is named in the error', () => {
  expect(() => decodeSegmentObject(OBJECT.with(OBJECT.length - 5, 2), 'a.seg')).toThrow(/format version 2.*a\.seg/)
})

it.each([{ partition: 8 }, { topicId: 'B'.padEnd(22, 'A') }, { baseOffset: 15 }, { endOffset: 20 }, { bytes: 1 }])(
  'an intact object is rejected if the manifest expects %o',
  (other) => {
    const expected = { ...IDENTITY, ...written(BATCHES).segment, ...other }
    expect(() => decodeSegmentIndex(TRAILER, expected, 'a.seg')).toThrow('not the segment that the manifest lists')
  },
)

it('a batch that is larger than a block gets its own', () => {
  using _ = overrideLimits({ remoteBlockBytes: 1 })
  const { trailer, segment } = written([concatBytes(BATCHES)])
  expect(decodeSegmentIndex(trailer, { ...IDENTITY, ...segment }, 'a.seg').blocks).toBe(3)
})

it('a timestamp above 2^53 still counts as the newest', () => {
  const late = batch(19, 3, 1)
  setMaxTimestamp(late, 0, 2 ** 62)
  expect(written([...BATCHES, late]).segment.maxTimestamp).toBe(Number.MAX_SAFE_INTEGER)
})
