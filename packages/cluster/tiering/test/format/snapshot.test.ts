import { runSteps, ZERO_UUID } from '@millrace/base'
import { configRecord, createImage, encodeBatch } from '@millrace/metadata'
import { MemoryObjectStore, SystemClock, SystemTimers } from '@millrace/runtime'
import { expect, test, vi } from 'vitest'
import {
  Bucket,
  decodeSnapshot,
  encodeSnapshot,
  NOTHING_SAVED,
  ownerName,
  type SavedState,
  snapshotKey,
} from '../../src/index.ts'

const image = createImage()
image.apply(1, encodeBatch(['a', 'b', 'c'].map((name) => configRecord({ kind: 'group', name }, 'key', name))))
const stateWith = (length: number): SavedState => ({
  ...NOTHING_SAVED,
  takenMs: 5,
  schemas: [{ key: 'AA==', value: null }],
  ends: Array.from({ length }, (_, partition) => ({ topicId: 'id', partition, offset: 7, readMs: 3 })),
})
const decoded = (parts: readonly Uint8Array[]) => runSteps(decodeSnapshot(Buffer.concat(parts), 'key'))

test('a large snapshot has small frames, and is read back', () => {
  const frames = [...encodeSnapshot(stateWith(12_000), image.snapshotParts(1))]
  expect(Math.max(...frames.map(({ length }) => length))).toBeLessThan(270_000)
  const { image: loaded, ...state } = decoded(frames)
  expect(state).toEqual(stateWith(12_000))
  expect(loaded.configured('group')).toEqual(image.configured('group'))
})

test('a large snapshot is downloaded in parts, each of which has its own deadline', async () => {
  const store = new MemoryObjectStore()
  const schemas = [{ key: null, value: 'A'.repeat(5e6) }]
  const frames = encodeSnapshot({ ...NOTHING_SAVED, schemas }, image.snapshotParts())
  store.objects.set(snapshotKey(ownerName({ counter: 1, token: ZERO_UUID }), 1, ZERO_UUID), Buffer.concat([...frames]))
  const reads = vi.spyOn(store, 'get')
  const bucket = new Bucket(store, { timers: new SystemTimers(new SystemClock()) })
  expect((await bucket.newestSnapshot(await bucket.snapshots())).snapshot?.schemas).toEqual(schemas)
  expect(reads).toHaveBeenCalledTimes(2)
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
