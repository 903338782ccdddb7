import { BatchError, KafkaError, SendAllError, TimeoutError } from '@millrace/client'
import { describe, expect, test } from 'vitest'
import { DAMAGED, decodeValue, encodeValue, LARGE_PADDING, MAX_PADDING, SentValues } from '../../src/clients/values.ts'
import { toOutcome } from '../../src/clients/writer.ts'

describe('a value', () => {
  test.each([0, 1, MAX_PADDING, LARGE_PADDING])('with %i bytes of padding is read as it was sent', (padding) => {
    expect(decodeValue(Buffer.from(encodeValue('w1/writes-3:7', padding)))).toBe('w1/writes-3:7')
  })

  test('with one wrong byte is noticed, wherever that is', () => {
    const bytes = Buffer.from(encodeValue('w1/writes-3:7', 20))
    for (const at of bytes.keys()) {
      const damaged = Buffer.from(bytes)
      damaged[at] = (damaged[at] as number) ^ 4
      expect(decodeValue(damaged)).toMatch(DAMAGED)
    }
    expect(decodeValue(bytes.subarray(0, -1))).toMatch(DAMAGED)
    expect(decodeValue(Buffer.concat([bytes, Buffer.from(' more')]))).toMatch(DAMAGED)
    expect(decodeValue(null)).toMatch(DAMAGED)
  })

  test('that is read again shares its text with the one that was sent', () => {
    const values = new SentValues()
    const [first, second] = values.next('w1', 2)
    expect([first?.value, second?.value]).toEqual(['w1:0', 'w1:1'])
    if (second !== undefined) second.offset = 12
    expect(values.found('w1:1', 12)).toBe(second)
    expect(values.found('w1:1', 13)).toEqual({ value: 'w1:1', offset: 13 })
    expect(values.found('w9:1', 12)).toEqual({ value: 'w9:1', offset: 12 })
  })
})

describe('a batch whose send has failed', () => {
  const failure = (maybeWritten: boolean) => Object.assign(new Error('no'), { maybeWritten })
  const sent = { topic: 'a', partition: 0, offset: 1, timestamp: 2 }

  test('has certainly not been written only if the client says so of every record', () => {
    expect(toOutcome(new SendAllError([failure(false), failure(false)]))).toBe('fail')
    expect(toOutcome(new SendAllError([failure(false), failure(true)]))).toBe('info')
    expect(toOutcome(new SendAllError([sent, failure(false)]))).toBe('info')
  })

  test('has an unknown outcome after all other errors', () => {
    expect(toOutcome(new TimeoutError('late'))).toBe('info')
    expect(toOutcome(new KafkaError(7, 'late'))).toBe('info')
    expect(toOutcome(new BatchError('records', [failure(false)]))).toBe('info')
  })
})
