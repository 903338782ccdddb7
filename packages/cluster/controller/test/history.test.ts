import { expect, it } from 'vitest'
import { History } from '../src/history.ts'

it('small entries take about as much memory as the limit allows, in whatever buffers they arrive', () => {
  const history = new History(1 << 20)
  const message = Buffer.alloc(64 << 10)
  for (let index = 1; index <= 20_000; index++) history.push({ index, term: 1, payload: message.subarray(0, 45) })
  const kept = history.after(0, Infinity)
  expect(new Set(kept.map(({ payload }) => payload.buffer.byteLength))).toEqual(new Set([45]))
  expect(kept.length).toBeGreaterThan(1_000)
  expect(kept.length).toBeLessThan(4_000)
})
