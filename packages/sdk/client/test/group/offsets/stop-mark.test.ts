import { expect, it } from 'vitest'
import { isClientMetadata } from '../../../src/group/offsets/group-start.ts'
import { readStopMark, withoutStopMark, withStopMark } from '../../../src/group/offsets/stop-mark.ts'

const STOP = { atMs: 1_769_860_800_000, error: 'RangeError', offsets: { first: 7, last: 9 } }

it.each(['', 'partitions=3 since=5 topics=ab'])(
  'a mark is added to the metadata %j, and can be removed',
  (metadata) => {
    for (const stop of [STOP, { ...STOP, error: null }, { ...STOP, offsets: null }]) {
      const marked = withStopMark(metadata, stop)
      expect([readStopMark(marked), withoutStopMark(marked), isClientMetadata(marked)]).toEqual([
        { ...stop, times: 1 },
        metadata,
        true,
      ])
    }
  },
)

it('a mark counts the stops in a row at the same offset', () => {
  const twice = withStopMark(withStopMark('', STOP), { ...STOP, offsets: { first: 7, last: 8 } })
  expect(readStopMark(twice)?.times).toBe(2)
  expect(readStopMark(withStopMark(twice, { ...STOP, offsets: { first: 8, last: 8 } }))?.times).toBe(1)
})

it('the metadata of an application has no mark', () => {
  expect([readStopMark('stopped=yesterday'), isClientMetadata('stopped=yesterday')]).toEqual([null, false])
})
