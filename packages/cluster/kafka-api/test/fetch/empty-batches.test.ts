import { encodeBatch, encodeGap } from '@millrace/records'
import { expect, it } from 'vitest'
import { withoutAdjacentEmpty } from '../../src/fetch/empty-batches.ts'

const OFFSETS = [0, 1, 2, 3, 4]
const GAPS = OFFSETS.map((at) => encodeGap({ baseOffset: at, lastOffset: at, leaderEpoch: at }))
const FULL = OFFSETS.map((at) => encodeBatch([{ timestamp: 1, key: null, value: null }], { baseOffset: at }))
const has = (bits: number, at: number) => ((bits >> at) & 1) === 1

it('a response keeps all records and the last of adjacent empty batches, however its reads were split', () => {
  for (let empty = 0; empty < 2 ** OFFSETS.length; empty++) {
    const batches = OFFSETS.map((at) => (has(empty, at) ? GAPS : FULL)[at] as Uint8Array)
    const expected = Buffer.concat(batches.filter((_, at) => !(has(empty, at) && has(empty, at + 1))))
    for (let cuts = 0; cuts < 2 ** OFFSETS.length; cuts++) {
      const parts: Uint8Array[][] = [[]]
      for (const [at, batch] of batches.entries()) {
        if (has(cuts, at)) parts.push([], [])
        parts.at(-1)?.push(batch)
      }
      const kept = withoutAdjacentEmpty(parts.map((part) => Buffer.concat(part)))
      expect(Buffer.concat(kept).toString('hex')).toBe(expected.toString('hex'))
    }
  }
})
