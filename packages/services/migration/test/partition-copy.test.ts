import { ErrorCode } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import { encodeGap, recordCount } from '@millrace/records'
import { describe, expect, test } from 'vitest'
import { batch, Copied, copying } from './copying.ts'

const OUTSIDE = new KafkaError(ErrorCode.OFFSET_OUT_OF_RANGE, 'topic orders')
const OTHER = { text: 'of another election', epoch: 1 }

function counts({ batches }: Copied): readonly number[] {
  return batches.map((bytes) => recordCount(bytes, 0))
}

describe('holes', () => {
  test('records that a slow source does not return in time are not taken for compacted ones', async () => {
    const local = new Copied()
    const { time } = copying(local, ({ offset }, calls) => (calls < 10 || offset > 2 ? {} : { bytes: batch(offset) }))
    await time.pass(5_000)
    expect(counts(local)).toEqual([1, 1, 1])
  })

  test('late records of a compacted topic are not skipped if the source reports a record in their range', async () => {
    const local = new Copied({ isCompacted: true })
    const slow = (offset: number, calls: number) => (calls < 10 || offset > 2 ? {} : { bytes: batch(offset) })
    await copying(local, ({ offset }, calls) => slow(offset, calls), { newest: 2 }).time.pass(5_000)
    expect(counts(local)).toEqual([1, 1, 1])
  })

  test('a record that was written just now is not taken for a compacted one', async () => {
    const local = new Copied({ isCompacted: true })
    const { time } = copying(local, ({ offset }, calls) => {
      if (calls < 2) return {}
      return { highWatermark: 4, ...(calls === 2 || offset > 3 ? {} : { bytes: batch(3) }) }
    })
    await time.pass(5_000)
    expect(counts(local)).toEqual([0, 1])
  })

  test('a copy gets past the records that compaction has removed at the end of its source', async () => {
    const local = new Copied({ isCompacted: true })
    await copying(local, ({ offset }) => (offset > 0 ? {} : { bytes: batch(0) }), { newest: 0 }).time.pass(5_000)
    expect(local.endOffset).toBe(3)
  })

  test('a copy gets as far as a source that has deleted all of its records', async () => {
    const local = new Copied()
    await copying(local, () => ({ logStart: 3 })).time.pass(5_000)
    expect(local.endOffset).toBe(3)
  })

  test('a source that begins within a batch is copied, also after an answer that had no room for it', async () => {
    const local = new Copied()
    local.replicated = 0
    const { copy, time } = copying(
      local,
      ({ offset }, calls) => {
        if (offset < 12) return OUTSIDE
        return calls < 4 || offset >= 15 ? { wasFirst: false } : { bytes: batch(10, { records: 5 }) }
      },
      { earliest: 12, latest: 15 },
    )
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 15, warning: null })
  })

  test('a copy goes on when compaction has joined its last batch and later ones to one gap', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)], isCompacted: true })
    const bytes = Buffer.concat([encodeGap({ baseOffset: 0, lastOffset: 7, leaderEpoch: 0 }), batch(8)])
    const { copy, time } = copying(local, ({ offset }) => (offset > 8 ? {} : { bytes }), { latest: 9 })
    await time.pass(2_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 9 })
    expect(counts(local)).toEqual([1, 1, 0, 1])
  })

  test('records that a new leader of the source still has are copied, although the last one had deleted them', async () => {
    const local = new Copied()
    const { time } = copying(
      local,
      ({ offset }, calls) => (calls === 0 ? OUTSIDE : { logStart: 0, ...(offset > 2 ? {} : { bytes: batch(offset) }) }),
      { earliest: 2 },
    )
    await time.pass(2_000)
    expect(counts(local)).toEqual([1, 1, 1])
  })
})

describe('a source that becomes shorter', () => {
  test('a copy is only continued when the source has shown its last batch', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time } = copying(local, ({ offset }, calls) =>
      calls === 0 ? { wasFirst: false } : { bytes: offset > 2 ? new Uint8Array() : batch(offset, OTHER) },
    )
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 2 })
  })

  test('the beginning of a batch proves nothing', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time } = copying(local, ({ offset }, calls) =>
      offset > 2 ? {} : { bytes: batch(offset, OTHER).subarray(0, calls === 0 ? 30 : undefined) },
    )
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 2 })
  })

  test('a record with the same value and another time is another record', async () => {
    const local = new Copied({ batches: [batch(0, { text: 'alive' })] })
    const later = { text: 'alive', timestamp: 2_000 }
    const { copy, time } = copying(local, ({ offset }) => (offset > 2 ? {} : { bytes: batch(offset, later) }))
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 1 })
  })

  test('a damaged answer is not taken for other records', async () => {
    const local = new Copied({ batches: [batch(0)] })
    const { copy, time } = copying(local, ({ offset }, calls) => {
      const bytes = batch(offset)
      if (calls === 0) bytes[bytes.length - 2] = 0
      return offset > 2 ? {} : { bytes }
    })
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 3 })
  })

  test('a source that ends one record earlier than the copy has lost it', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time } = copying(local, () => ({}), { latest: 1 })
    await time.pass(5_000)
    expect(copy.status.problem).toBe('the source ends at offset 1, but was copied up to 2: it has lost records')
    expect(local.endOffset).toBe(2)
  })

  test('a source that was too short for a moment is compared again', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time } = copying(local, ({ offset }, calls) => {
      if (calls === 0) return { bytes: batch(1), highWatermark: 2 }
      if (calls === 1) return OUTSIDE
      return offset > 2 ? {} : { bytes: batch(offset, { text: 'written after a power cut' }) }
    })
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 2 })
  })

  test('an election is noticed, however often a copy without new records was compared before', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time } = copying(local, ({ offset }, calls) => {
      if (calls === 1) return new Error('the connection was closed')
      if (calls < 3) return { bytes: batch(1), highWatermark: 2 }
      return offset > 2 ? {} : { bytes: batch(offset, OTHER) }
    })
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'stopped', endOffset: 2 })
  })

  test('batches of a new epoch are copied, also if no answer has room for two batches', async () => {
    const local = new Copied()
    const { copy, time } = copying(local, ({ offset }) =>
      offset > 2 ? {} : { bytes: batch(offset, { epoch: 10 + offset }) },
    )
    await time.pass(5_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 3 })
  })

  test('a copy goes on when the brokers of the source know the topic again', async () => {
    const { copy, time } = copying(new Copied(), ({ offset }, calls) => {
      if (calls < 5) return new KafkaError(ErrorCode.UNKNOWN_TOPIC_ID, 'topic orders')
      return offset > 2 ? {} : { bytes: batch(offset) }
    })
    await time.pass(20_000)
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 3, problem: null })
  })
})

describe('what a copy reports', () => {
  test('records that the source deleted before they were copied', async () => {
    const local = new Copied({ batches: [batch(0), batch(1)] })
    const { copy, time, warnings } = copying(
      local,
      ({ offset }) => (offset < 7 ? OUTSIDE : offset > 8 ? {} : { bytes: batch(offset) }),
      { earliest: 7, latest: 9 },
    )
    await time.pass(5_000)
    const warning = 'the source deleted 5 offsets between 2 and 6 before they were copied'
    expect(copy.status).toMatchObject({ state: 'in step', endOffset: 9, problem: null, warning })
    expect(warnings).toEqual([warning])
  })

  test('a compacted topic that was behind for longer than its source keeps tombstones', async () => {
    const local = new Copied({ batches: [batch(0)], isCompacted: true })
    let isDown = true
    const { copy, time, warnings } = copying(local, ({ offset }) => {
      if (isDown) return new Error('no connection')
      return offset > 2 ? {} : { bytes: Buffer.concat([batch(offset), ...(offset === 0 ? [batch(2)] : [])]) }
    })
    await time.pass(local.deleteRetentionMs + 1)
    expect(copy.status.warning).toBeNull()
    isDown = false
    await time.pass(10_000)
    expect(copy.status).toMatchObject({ state: 'in step', warning: expect.stringContaining('delete.retention.ms') })
    expect(warnings).toHaveLength(1)
  })

  test('that it waits for its followers', async () => {
    const local = new Copied({ batches: [batch(0)] })
    local.replicated = 0
    const { copy, time } = copying(local, ({ offset }) => (offset > 2 ? {} : { bytes: batch(offset) }))
    await time.pass(6_000)
    expect(copy.status.problem).toMatch(/^too few replicas here/)
    local.replicated = Number.POSITIVE_INFINITY
    await time.pass(1_000)
    expect(copy.status).toMatchObject({ state: 'in step', problem: null })
  })
})

test('a copy keeps to the speed limit, and to a new one within a second', async () => {
  const local = new Copied()
  const large = { text: 'x'.repeat(10_000) }
  const { time, speed } = copying(local, ({ offset }) => ({ bytes: batch(offset, large) }), { latest: 1_000_000 })
  speed.bytesPerSecond = 20_000
  await time.pass(20_000)
  expect(local.endOffset).toBeGreaterThanOrEqual(38)
  expect(local.endOffset).toBeLessThanOrEqual(42)
  speed.bytesPerSecond = 1
  await time.pass(20_000)
  expect(local.endOffset).toBeLessThanOrEqual(44)
  speed.bytesPerSecond = Number.POSITIVE_INFINITY
  await time.pass(3_000)
  expect(local.endOffset).toBeGreaterThanOrEqual(58)
})
