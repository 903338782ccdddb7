import { allSteps } from '@millrace/base'
import { configRecord, createImage, encodeBatch } from '@millrace/metadata'
import { expect, test } from 'vitest'
import { decodeSnapshot, encodeSnapshot, NOTHING_SAVED, type SavedState } from '../../src/index.ts'

const image = createImage()
image.apply(1, encodeBatch(['a', 'b', 'c'].map((name) => configRecord({ kind: 'group', name }, 'key', name))))
const stateWith = (length: number): SavedState => ({
  ...NOTHING_SAVED,
  takenMs: 5,
  schemas: [{ key: 'AA==', value: null }],
  ends: Array.from({ length }, (_, partition) => ({ topicId: 'id', partition, offset: 7, readMs: 3 })),
})
const decoded = (parts: readonly Uint8Array[]) => allSteps(decodeSnapshot(Buffer.concat(parts), 'key'))

test('a large snapshot has small frames, and is read back', () => {
  const frames = [...encodeSnapshot(stateWith(12_000), image.snapshotParts(1))]
  expect(Math.max(...frames.map(({ length }) => length))).toBeLessThan(270_000)
  const { image: loaded, ...state } = decoded(frames)
  expect(state).toEqual(stateWith(12_000))
  expect(loaded.configured('group')).toEqual(image.configured('group'))
})

test('every changed byte, every truncation and every missing frame is noticed', () => {
  const frames = [...encodeSnapshot(stateWith(1), image.snapshotParts())]
  const bytes = Buffer.concat(frames)
  for (const [at, byte] of bytes.entries()) {
    expect(() => decoded([bytes.with(at, byte ^ 1)])).toThrow('EIO')
    expect(() => decoded([bytes.subarray(0, at)])).toThrow('EIO')
  }
  for (const at of frames.keys()) expect(() => decoded(frames.toSpliced(at, 1))).toThrow('EIO')
})

test('metadata of a newer release is not taken for corruption', () => {
  expect(() => decoded([...encodeSnapshot(NOTHING_SAVED, [Uint8Array.of(1, 1, 120, 0, 0)])])).toThrow(
    'This release cannot read',
  )
})
