import { expect, it } from 'vitest'
import { RecordBuffer } from '../../../client/src/records/batch-writer.ts'
import { deadLetter } from '../../src/run/tasks/dead-letter.ts'
import { parseLimits } from '../../src/run/commit/written-topics.ts'
import { StepError } from '../../src/task/step-error.ts'
import {
  batchBytes,
  NO_LIMITS,
  ownTime,
  rejectionReason,
  type TopicLimits,
  withAnyTime,
} from '../../src/task/topic-limits.ts'

it('knows the size of a batch to the byte', () => {
  for (const length of [0, 1, 50, 57, 63, 64, 8185, 8191, 8192, 1 << 20]) {
    const bytes = Buffer.alloc(length)
    for (const record of [
      { key: null, value: bytes, headers: [] },
      { key: bytes, value: null, headers: [{ key: 'größe', value: bytes }] },
    ]) {
      const batch = new RecordBuffer(0)
      batch.append(record, 1)
      expect(batchBytes(record)).toBe(batch.size)
      const accepts = (maxBytes: number): boolean =>
        rejectionReason({ ...NO_LIMITS, maxBytes }, { ...record, timestamp: 1 }, 1) === null
      expect([accepts(batch.size - 1), accepts(batch.size)]).toEqual([false, true])
    }
  }
})

it('reads the limits from the settings of a topic, also from those of old brokers', () => {
  const read = (configs: Record<string, string>): TopicLimits =>
    parseLimits(Object.entries(configs).map(([name, value]) => ({ name, value })))
  expect(read({})).toEqual(NO_LIMITS)
  expect(read({ 'cleanup.policy': 'delete,compact' }).isCompacted).toBe(true)
  expect(read({ 'max.message.bytes': '9000000', 'segment.bytes': '2000000' }).maxBytes).toBe(2_000_000)
  expect(read({ 'message.timestamp.difference.max.ms': '5' })).toMatchObject({ beforeMs: 5, afterMs: 5 })
  expect(read({ 'message.timestamp.after.max.ms': '5', 'message.timestamp.type': 'LogAppendTime' })).toEqual(NO_LIMITS)
})

it('an internal topic keeps times that no timestamp can have', () => {
  for (const timestamp of [-5, 8.64e15]) {
    const record = withAnyTime({ key: null, value: null, headers: [], timestamp }, NO_LIMITS, 1000)
    expect([0, 1000]).toContain(record.timestamp)
    expect(ownTime(record)).toEqual({ timestamp, headers: [] })
  }
})

const NOW = 1_000_000
const INPUT = { topic: 'in', partition: 2, offset: 7, key: null, value: Buffer.alloc(500), timestamp: 5, headers: [] }

function letter(overrides: Partial<TopicLimits>, message = 'wrong'): Record<string, unknown> {
  const limits = { ...NO_LIMITS, ...overrides }
  const error = new StepError('map 1', { record: null, input: INPUT }, new Error(message))
  const { record } = deadLetter(error, { topic: 'failed', limits, now: NOW })
  expect(rejectionReason(limits, record, NOW)).toBeNull()
  const headers = record.headers.map(({ key, value }) => [key, String(value)])
  return { ...record, key: record.key && String(record.key), ...Object.fromEntries(headers) }
}

it('changes a dead letter only as far as its topic needs it', () => {
  expect(letter({})).toMatchObject({ key: null, value: INPUT.value, timestamp: 5, 'millrace-offset': '7' })
  expect(letter({ isCompacted: true })).toMatchObject({ key: 'in-2-7', value: INPUT.value })
  expect(letter({ beforeMs: 1000 })).toMatchObject({ timestamp: NOW, 'millrace-timestamp': '5' })
  expect(letter({ maxBytes: 5000 }, 'x'.repeat(9000))).toMatchObject({ value: INPUT.value })
  expect(letter({ maxBytes: 400 }, 'x'.repeat(9000))).toMatchObject({
    value: null,
    'millrace-offset': '7',
    'millrace-missing': expect.stringContaining('max.message.bytes') as string,
  })
  expect(() => letter({ maxBytes: 100 })).toThrow('The dead letter topic failed accepts no records')
})
