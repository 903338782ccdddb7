import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { baseOffset, crcMatches, encodeBatch, nextOffset, producerId, recordCount } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { hasSameRecords } from '../src/copy/same-records.ts'
import { gaps, takeBatches } from '../src/copy/take-batches.ts'

interface Made {
  readonly at: number
  readonly records?: number
  readonly epoch?: number
  readonly producer?: number
  readonly transactional?: boolean
}

function batch({ at, records = 1, epoch = 0, producer = -1, transactional = false }: Made): Uint8Array {
  const values = Array.from({ length: records }, (_, number) => ({
    timestamp: 1_000,
    key: null,
    value: Buffer.from(`record ${at + number}`),
    headers: [],
  }))
  const identity = producer < 0 ? {} : { producerId: producer, producerEpoch: 0, baseSequence: 0 }
  return encodeBatch(values, { baseOffset: at, leaderEpoch: epoch, transactional, ...identity })
}

const EMPTY = { endOffset: 0, sourceEpoch: null }

describe('batches of the source', () => {
  it('continue the copy without a hole, whatever the source has deleted or compacted', () => {
    const draw = new Draw(new SeededRandom(`take/${process.env['MILLRACE_SEED'] ?? 1}`))
    for (let round = 0; round < 300; round++) {
      const batches: Uint8Array[] = []
      for (let at = draw.between(0, 50), left = draw.between(1, 8); left > 0; left--) {
        const records = draw.between(1, 5)
        batches.push(batch({ at, records, producer: draw.pick([-1, 7]) }))
        at += records + draw.pick([0, 0, draw.between(1, 100)])
      }
      const first = batches[0] as Uint8Array
      const endOffset = draw.pick([0, baseOffset(first, 0), nextOffset(first, 0)])
      const whole = Buffer.concat(batches)
      const cut = whole.subarray(0, draw.between(0, whole.length))
      let end = endOffset
      for (const taken of takeBatches(cut, { endOffset, sourceEpoch: 0 }).batches) {
        expect(baseOffset(taken, 0)).toBe(end)
        expect(crcMatches(taken, 0)).toBe(true)
        end = nextOffset(taken, 0)
      }
    }
  })

  it('have no producer that could be one of this cluster', () => {
    const bytes = Buffer.concat([batch({ at: 0, producer: 7 }), batch({ at: 1, producer: 7, transactional: true })])
    const { batches } = takeBatches(bytes, EMPTY)
    expect(batches.map((bytes) => producerId(bytes, 0))).toEqual([-1, 2 ** 52 + 7])
    expect(batches.every((bytes) => crcMatches(bytes, 0))).toBe(true)
  })

  it('end before another leader epoch, so that the source is compared first', () => {
    const bytes = Buffer.concat([batch({ at: 0, epoch: 3 }), batch({ at: 1, epoch: 4 })])
    expect(takeBatches(bytes, EMPTY)).toMatchObject({ batches: [expect.anything()], sourceEpoch: 3, nextEpoch: 4 })
  })

  it('must not begin within the copy', () => {
    const bytes = batch({ at: 10, records: 5 })
    expect(() => takeBatches(bytes, { endOffset: 12, sourceEpoch: null })).toThrow(
      'the source has other records: a batch from 10 to 14',
    )
  })

  it('are refused if they are damaged or have an old format', () => {
    const damaged = batch({ at: 0 })
    damaged[damaged.length - 1] = 255
    expect(() => takeBatches(damaged, EMPTY)).toThrow('the batch at offset 0 does not match its CRC')
    const old = batch({ at: 0 })
    old[16] = 1
    expect(() => takeBatches(old, EMPTY)).toThrow('before Kafka 0.11')
  })
})

it('a long hole has several gaps', () => {
  const all = gaps(5, 2 ** 33)
  expect(all.map((gap) => recordCount(gap, 0))).toEqual([0, 0, 0, 0])
  expect([baseOffset(all[0] as Uint8Array, 0), nextOffset(all.at(-1) as Uint8Array, 0)]).toEqual([5, 2 ** 33])
  expect(gaps(5, 5)).toEqual([])
})

describe('the source still has what was copied', () => {
  const copied = batch({ at: 10, records: 3, producer: 7 })
  it.each([
    ['the same batch', [batch({ at: 10, records: 3, epoch: 5 }), batch({ at: 13 })], true],
    ['nothing, because it was compacted away', [batch({ at: 13 })], true],
    ['no batch at all', [], true],
    ['a longer batch', [batch({ at: 10, records: 4 })], false],
    ['another record', [batch({ at: 9, records: 2 }), batch({ at: 11, records: 3 })], false],
  ])('%s', (_, source, isSame) => expect(hasSameRecords(copied, Buffer.concat(source))).toBe(isSame))
})
