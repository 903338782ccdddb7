import { expect, test } from 'vitest'
import { TokenBucket } from '../../src/world/token-bucket.ts'

function setUp(rate: number, burstSeconds?: number) {
  const time = { nowUs: 5_000_000 }
  const bucket = new TokenBucket({ monotonicUs: () => time.nowUs }, burstSeconds)
  bucket.rate = rate
  return { time, bucket }
}

test('a bucket starts full, can be overdrawn, and saves no more than its capacity', () => {
  const { time, bucket } = setUp(100)
  bucket.take(100)
  expect(bucket.waitUs()).toBe(0)
  bucket.take(300)
  expect([bucket.waitUs(), bucket.waitUs(1_000)]).toEqual([3_000_000, 1_000])
  time.nowUs += 60_000_000
  bucket.take(150)
  expect(bucket.waitUs()).toBe(500_000)
})

test('without a burst, every amount is followed by a pause', () => {
  const { bucket } = setUp(100, 0)
  expect(bucket.waitUs()).toBe(0)
  bucket.take(10)
  expect(bucket.waitUs()).toBe(100_000)
})

test('a debt is paid at the current rate, and is forgiven when the limit is removed', () => {
  const { bucket } = setUp(1, 0)
  bucket.take(1_000)
  const waits = [1_000, 0, Infinity, 1].map((rate) => {
    bucket.rate = rate
    return bucket.waitUs()
  })
  expect(waits).toEqual([1_000_000, Infinity, 0, 0])
})
