import { MIRRORED_PRODUCER_ID_BASE, ErrorCode } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import {
  assembleBatch,
  baseOffset,
  encodeBatch,
  encodeGap,
  encodeMarker,
  isControl,
  nextOffset,
  readBatchOptions,
  producerId,
  readControl,
  recordCount,
  RecordFilter,
} from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { batch, Copied, copying } from './copying.ts'

/** Simulates compaction: returns the batch with only the records at `offsets`. */
function keeping(whole: Uint8Array, ...offsets: readonly number[]): Uint8Array {
  const filter = new RecordFilter(whole, whole.subarray(61))
  while (filter.reader.next()) if (offsets.includes(filter.reader.offset)) filter.keep()
  const encoded = filter.encode()
  return assembleBatch(encoded, encoded.section, readBatchOptions(whole))
}

function gap(from: number, last: number): Uint8Array {
  return encodeGap({ baseOffset: from, lastOffset: last, leaderEpoch: 0 })
}

function inTransaction(at: number, id: number): Uint8Array {
  const producer = { producerId: id, producerEpoch: 0, baseSequence: 0, transactional: true }
  return encodeBatch([{ timestamp: 1_000, key: null, value: Buffer.from('x') }], { baseOffset: at, ...producer })
}

function marker(offset: number, id: number, type: 'commit' | 'abort'): Uint8Array {
  const producer = { producerId: id, producerEpoch: 0, coordinatorEpoch: 3 }
  return encodeMarker({ type, offset, leaderEpoch: 0, timestamp: 1_000, ...producer })
}

/**
 * Mirrors from a fake replica that holds `batches`, which a test may replace. Each response has at most `max` batches.
 */
function from(local: Copied, batches: readonly Uint8Array[], max = 10) {
  const replica = { batches }
  const end = (): number => nextOffset(replica.batches.at(-1) as Uint8Array, 0)
  const answer = ({ offset }: { readonly offset: number }) => ({
    bytes: Buffer.concat(replica.batches.filter((bytes) => nextOffset(bytes, 0) > offset).slice(0, max)),
  })
  const offsets = {
    get latest() {
      return end()
    },
  }
  return { replica, ...copying(local, answer, offsets) }
}

function compacted(...batches: Uint8Array[]): Copied {
  return new Copied({ batches, isCompacted: true })
}

function describeBatches({ batches }: Copied): readonly string[] {
  return batches.map((bytes) => {
    const kind = recordCount(bytes, 0) === 0 ? 'gap' : isControl(bytes, 0) ? readControl(bytes, 0).type : 'records'
    const id = producerId(bytes, 0)
    return `${baseOffset(bytes, 0)} ${kind}${id < 0 ? '' : ` of ${id - MIRRORED_PRODUCER_ID_BASE}`}`
  })
}

describe('after a leader change at the source', () => {
  const three = (text?: string): Uint8Array => batch(0, { records: 3, ...(text === undefined ? {} : { text }) })

  test.each([
    ['more records of the last batch', [keeping(three(), 1)], [three(), batch(3)]],
    ['fewer records of the last batch', [three()], [keeping(three(), 1), batch(3)]],
    ['records where the copy has a gap', [batch(0), gap(1, 2)], [batch(0), batch(1, { records: 2 }), batch(3)]],
    ['records where the copy has nothing but a gap', [gap(0, 2)], [three(), batch(3)]],
  ])('a mirror continues if the new leader has %s', async (_, own, theirs) => {
    for (const max of [1, 10]) {
      const { copy, time } = from(compacted(...own), theirs, max)
      await time.pass(2_000)
      expect(copy.status).toMatchObject({ state: 'in step', endOffset: 4, problem: null })
    }
  })

  test.each([
    ['another record in a compacted batch', [keeping(three(), 1)], [three('other'), batch(3)]],
    ['batches with other bounds', [keeping(three(), 0)], [batch(0), batch(1, { records: 2 }), batch(3)]],
    ['other records before the gap', [batch(0), gap(1, 2)], [batch(0, { text: 'other' }), batch(1), batch(3)]],
    ['an end within the gap', [batch(0), gap(1, 2)], [batch(0), batch(1)]],
    ['a batch across the end of the gap', [batch(0), gap(1, 2)], [batch(0), batch(1, { records: 3 })]],
  ])('a mirror stops if the new leader has %s', async (_, own, theirs) => {
    const { copy, time } = from(compacted(...own), theirs)
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 3 })
  })

  test('a mirror stops if the new leader has records of a later epoch where the mirror has a gap', async () => {
    const { copy, time, replica } = from(compacted(), [batch(0), gap(1, 2)])
    await time.pass(1_000)
    replica.batches = [batch(0), batch(1, { records: 2, epoch: 1 }), batch(3, { epoch: 1 })]
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 3 })
  })
})

describe('a new mirror leader whose last offsets were compacted away at the source', () => {
  const own = (): Copied => compacted(batch(0), batch(1), gap(2, 4_999), batch(5_000), batch(5_001))

  test.each([
    ['stopped', 'another record', [batch(0), batch(1, { text: 'other' }), batch(5_002)]],
    ['stopped', 'another record before gaps', [batch(0), batch(1, { text: 'other' }), gap(2, 9), gap(10, 5_002)]],
    ['stopped', 'another record right before them', [batch(0), batch(5_000, { text: 'other' }), batch(5_002)]],
    ['in step', 'the same record', [batch(0), batch(1), batch(5_002)]],
    ['in step', 'a record where the copy has a gap', [batch(0), batch(7), batch(5_002)]],
    ['in step', 'nothing', [batch(5_002)]],
  ])('is %s if what remains of the mirrored range ends with %s', async (state, _, theirs) => {
    for (const max of [1, 10]) {
      const { copy, time } = from(own(), theirs, max)
      await time.pass(10_000)
      expect(copy.status).toMatchObject({ state, endOffset: state === 'stopped' ? 5_002 : 5_003 })
    }
  })
})

describe('a transaction that is open in the copy', () => {
  const copied = (at: number, id: number): Uint8Array => inTransaction(at, id + MIRRORED_PRODUCER_ID_BASE)

  test('is aborted if the source has removed its records and its marker, before its producer commits the next one', async () => {
    const local = compacted(copied(0, 7))
    await from(local, [inTransaction(3, 7), marker(4, 7, 'commit')]).time.pass(2_000)
    expect(describeBatches(local)).toEqual([
      '0 records of 7',
      '1 gap',
      '2 abort of 7',
      '3 records of 7',
      '4 commit of 7',
    ])
  })

  test('is not committed by a marker of which Kafka has left only the header', async () => {
    const local = compacted(copied(0, 7))
    await from(local, [keeping(marker(1, 7, 'abort')), batch(2)]).time.pass(2_000)
    expect(describeBatches(local)).toEqual(['0 records of 7', '1 abort of 7', '2 records'])
  })

  test('stays open across a gap as long as the source has any of its records', async () => {
    const local = compacted(copied(0, 7), batch(1), copied(2, 7), copied(3, 7))
    await from(local, [batch(1), inTransaction(2, 7), marker(6, 7, 'commit')], 1).time.pass(2_000)
    expect(describeBatches(local).slice(4)).toEqual(['4 gap', '6 commit of 7'])
  })

  test('is aborted in a one-offset gap if its producer writes next', async () => {
    const local = compacted(copied(0, 7), copied(1, 8))
    await from(local, [inTransaction(3, 8), marker(5, 8, 'commit')]).time.pass(2_000)
    expect(describeBatches(local).slice(2)).toEqual(['2 abort of 8', '3 records of 8', '4 abort of 7', '5 commit of 8'])
  })

  test.each(['abort', 'commit'] as const)(
    'is aborted in a one-offset gap in preference to a transaction that still has its %s marker',
    async (type) => {
      for (const max of [1, 10]) {
        const local = compacted(copied(0, 7), copied(1, 8))
        // Keep producer 8's emptied batch and its marker, as Kafka's cleaner does for a producer's last batch.
        const left = [keeping(inTransaction(1, 8)), marker(3, 8, type), inTransaction(4, 7), marker(5, 7, 'commit')]
        await from(local, left, max).time.pass(3_000)
        expect(describeBatches(local).slice(2)).toEqual([
          '2 abort of 7',
          '3 abort of 8',
          '4 records of 7',
          '5 commit of 7',
        ])
      }
    },
  )

  test('leaves the next commit marker of its producer as it is if the gap has room for the abort', async () => {
    const local = compacted(copied(0, 7))
    await from(local, [marker(3, 7, 'commit')]).time.pass(2_000)
    expect(describeBatches(local)).toEqual(['0 records of 7', '1 gap', '2 abort of 7', '3 commit of 7'])
  })

  test('was aborted at an offset at which another replica still has a record, and the copy goes on', async () => {
    const local = compacted(copied(0, 7))
    const first = from(local, [gap(0, 2)])
    await first.time.pass(2_000)
    first.copy.end()
    expect(describeBatches(local).at(-1)).toBe('2 abort of 7')
    const { copy, time } = from(local, [inTransaction(0, 7), marker(1, 7, 'abort'), batch(2), batch(3)])
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 4 })
  })

  test.each([1, 10])(
    'stops the copy, also under the next leader, if no offset is left for its abort (%i)',
    async (max) => {
      const local = compacted(copied(0, 7), copied(1, 8))
      const left = [batch(3), inTransaction(4, 7), inTransaction(5, 8), marker(6, 8, 'commit'), marker(7, 7, 'commit')]
      for (let leader = 0; leader < 2; leader++) {
        const { copy, time } = from(local, left, max)
        await time.pass(3_000)
        expect(copy.status).toMatchObject({
          state: 'stopped',
          problem: expect.stringMatching(/transaction at offset 1 .*delete the copy/) as unknown,
        })
        expect(local.endOffset).toBeLessThanOrEqual(5)
      }
    },
  )

  test('waits for a later gap or its marker if the first gap is too short', async () => {
    const local = compacted(copied(0, 7), copied(1, 8), copied(2, 9))
    await from(local, [batch(4), batch(6), marker(7, 9, 'commit'), inTransaction(8, 8)], 1).time.pass(3_000)
    expect(describeBatches(local).slice(3)).toEqual([
      '3 abort of 7',
      '4 records',
      '5 abort of 8',
      '6 records',
      '7 abort of 9',
      '8 records of 8',
    ])
  })

  test('does not stop the copy if retention has deleted its records', async () => {
    const local = compacted(copied(0, 7), copied(1, 8))
    const bytes = Buffer.concat([inTransaction(3, 7), inTransaction(4, 8)])
    const outside = new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, 'orders')
    const answer = ({ offset }: { readonly offset: number }) => (offset < 3 ? outside : offset < 5 ? { bytes } : {})
    const { copy, time } = copying(local, answer, { earliest: 3, latest: 5 })
    await time.pass(3_000)
    expect([copy.status.state, local.logStart]).toEqual(['in step', 3])
  })

  test('goes on under a new leader without its first records if no offset is missing since', async () => {
    const local = compacted(copied(0, 7), batch(1))
    await from(local, [batch(1), inTransaction(2, 7), marker(3, 7, 'commit')]).time.pass(2_000)
    expect(describeBatches(local).slice(2)).toEqual(['2 records of 7', '3 commit of 7'])
  })

  test('stops the copy when its producer writes again if an earlier release has passed the offset of its marker', async () => {
    const local = compacted(copied(0, 7), gap(1, 1), batch(2))
    const { copy, time } = from(local, [batch(2), inTransaction(3, 7), marker(4, 7, 'commit')])
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 3 })
  })

  test('gets its marker from a less compacted replica that begins to lead right after the gap was read', async () => {
    const local = compacted(copied(0, 7))
    const late = [inTransaction(2, 7), marker(3, 7, 'commit')]
    const all = [inTransaction(0, 7), marker(1, 7, 'abort'), ...late]
    const answer = ({ offset }: { readonly offset: number }, calls: number) => ({
      bytes: Buffer.concat(calls === 0 ? late : all.slice(offset)),
      leaderEpoch: Math.min(calls, 1),
    })
    await copying(local, answer, { latest: 4 }).time.pass(2_000)
    expect(describeBatches(local)).toEqual(['0 records of 7', '1 abort of 7', '2 records of 7', '3 commit of 7'])
  })

  test('is named if an earlier release has passed the offset of its marker', async () => {
    const { copy, time } = from(compacted(copied(0, 7), gap(1, 1), batch(2)), [batch(2)])
    await time.pass(2_000)
    expect(copy.status.warning).toMatch(/marker of the transaction at offset 0/)
  })
})

describe('compaction removes the copied records of two open transactions, and one offset after them', () => {
  const first = [inTransaction(0, 7), inTransaction(1, 8)]
  const left = [batch(3), inTransaction(4, 7), inTransaction(5, 8), marker(6, 8, 'commit'), marker(7, 7, 'commit')]

  test.each([
    ['in step', 'the same replica had the records a moment ago', 1_000, 0],
    ['stopped', 'it had them longer ago than it keeps markers', 61_000, 0],
    ['stopped', 'another replica had them', 1_000, 1],
  ])('the copy is %s if %s', async (state, _, laterMs, leaderEpoch) => {
    for (const max of [1, 10]) {
      let isCompacted = false
      const answer = ({ offset }: { readonly offset: number }, calls: number) => {
        if (calls === 0) return { bytes: Buffer.concat(first) }
        if (!isCompacted) return new Error('no connection')
        return {
          bytes: Buffer.concat(left.filter((bytes) => nextOffset(bytes, 0) > offset).slice(0, max)),
          leaderEpoch,
        }
      }
      const { copy, time } = copying(compacted(), answer, { latest: 8 })
      await time.pass(laterMs)
      isCompacted = true
      await time.pass(10_000)
      expect(copy.status.state).toBe(state)
    }
  })

  test.each([
    ['in step', 'younger', 2_000],
    ['stopped', 'older', 62_000],
  ])('a new leader is %s if the records are %s than delete.retention.ms', async (state, _, wallMs) => {
    const local = compacted(
      inTransaction(0, 7 + MIRRORED_PRODUCER_ID_BASE),
      inTransaction(1, 8 + MIRRORED_PRODUCER_ID_BASE),
    )
    local.writtenMs = 1_000
    local.replicated = 0
    const { copy, time } = from(local, left)
    await time.pass(wallMs)
    local.replicated = Number.POSITIVE_INFINITY
    await time.pass(3_000)
    expect(copy.status.state).toBe(state)
  })
})

test.each([
  ['warns', 60_001, expect.stringContaining('delete.retention.ms') as unknown],
  ['does not warn', 30_000, null],
])('a new leader %s of lost tombstones if the copy was last written %i ms ago', async (_, agoMs, warning) => {
  const local = compacted(batch(0))
  local.writtenMs = -agoMs
  const { copy, time } = from(local, [batch(2)])
  await time.pass(2_000)
  expect(copy.status).toMatchObject({ state: 'in step', warning })
})
