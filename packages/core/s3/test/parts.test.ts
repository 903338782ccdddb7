import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { inSteps, type Part, splitIntoParts } from '../src/parts.ts'

test('parts have all bytes in order, and only the last one is shorter', async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(fc.array(fc.uint8Array())), fc.integer({ min: 1, max: 30 }), async (pieces, size) => {
      const parts: Part[] = []
      for await (const part of splitIntoParts(pieces, size)) parts.push(part)
      const all = Buffer.concat(pieces.flat())
      const length = Math.max(1, Math.ceil(all.length / size))
      expect(parts).toEqual(
        Array.from({ length }, (_, at) => ({
          bytes: all.subarray(at * size, (at + 1) * size),
          isLast: at === length - 1,
        })),
      )
    }),
  )
})

test('the event loop runs between the steps over a large buffer', async () => {
  const events: (number | 'turn')[] = []
  await inSteps([new Uint8Array(2 ** 20)], ({ length }) => {
    events.push(length)
    setImmediate(() => events.push('turn'))
  })
  expect(events).toEqual([2 ** 19, 'turn', 2 ** 19, 'turn'])
})
