import { ErrorCode } from '@millrace/base'
import { setBaseOffset } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { readFetched } from '../../src/workload/fetched.ts'
import { excludesWrite } from '../../src/workload/outcomes.ts'
import { encodeValues } from '../../src/workload/produce-batch.ts'
import { DAMAGED, decodeValue, encodeValue } from '../../src/workload/values.ts'

const NAMES = ['client-1:0', 'client-1:1', 'client-2.3:17', 'client-2.3:18', 'client-2.3:19']

describe('a value', () => {
  it('decodes to its name, with any padding', () => {
    for (const padding of [0, 1, 63, 64, 5_000])
      expect(decodeValue(encodeValue('client-1.2:34', padding))).toBe('client-1.2:34')
  })

  it('is damaged when a byte is wrong or missing', () => {
    const bytes = encodeValue('client-1:3', 100)
    const flipped = Uint8Array.from(bytes)
    flipped[60] = (flipped[60] as number) ^ 1
    expect(decodeValue(flipped)).toContain(DAMAGED)
    expect(decodeValue(bytes.subarray(0, -1))).toContain(DAMAGED)
    expect(decodeValue(null)).toContain(DAMAGED)
  })
})

describe('a Fetch response', () => {
  it('returns the values from the fetch offset on, with any compression', () => {
    for (const codec of ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const) {
      const batch = encodeValues(
        NAMES.map((name, at) => ({ name, padding: at * 10 })),
        { timestampMs: 1_000, codec },
      )
      const { values, batches } = readFetched(batch, 2)
      expect(batches).toBe(1)
      expect(values).toEqual(NAMES.slice(2).map((value, at) => ({ value, offset: at + 2 })))
    }
  })

  it('with a flipped bit returns a damaged value instead of the batch, and continues after it', () => {
    const whole = [0, 3].map((base) => {
      const batch = encodeValues(
        NAMES.slice(0, 3).map((name) => ({ name, padding: 0 })),
        { timestampMs: 1_000, codec: 'none' },
      )
      setBaseOffset(batch, 0, base)
      return batch
    }) as [Uint8Array, Uint8Array]
    whole[1][80] = (whole[1][80] as number) ^ 4
    const { values, next } = readFetched(Buffer.concat(whole), 1)
    expect(values.map(({ offset }) => offset)).toEqual([1, 2, 3])
    expect(values[2]?.value).toContain(DAMAGED)
    expect(next).toBe(6)
  })

  it('without records returns no values', () => {
    expect(readFetched(null, 5)).toEqual({ values: [], batches: 0, next: 5, leaderEpoch: -1 })
    expect(readFetched(new Uint8Array(0), 5).values).toEqual([])
  })
})

describe('a Produce error', () => {
  it('means that the batch is not in the log only if the broker returns it before the append', () => {
    const refused = [ErrorCode.NOT_ENOUGH_REPLICAS, ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.INVALID_RECORD]
    for (const error of refused) for (const acks of [-1, 1] as const) expect(excludesWrite(error, acks, 9)).toBe(true)
    const open = [
      ErrorCode.REQUEST_TIMED_OUT,
      ErrorCode.NOT_ENOUGH_REPLICAS_AFTER_APPEND,
      ErrorCode.KAFKA_STORAGE_ERROR,
      ErrorCode.UNKNOWN_SERVER_ERROR,
    ]
    for (const error of open) for (const acks of [-1, 1] as const) expect(excludesWrite(error, acks, 9)).toBe(false)
  })

  it('NOT_LEADER_OR_FOLLOWER rules out a write with acks=1, unless the version also uses it for disk failures', () => {
    expect(excludesWrite(ErrorCode.NOT_LEADER_OR_FOLLOWER, 1, 9)).toBe(true)
    expect(excludesWrite(ErrorCode.NOT_LEADER_OR_FOLLOWER, 1, 3)).toBe(false)
    expect(excludesWrite(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1, 9)).toBe(false)
  })
})
