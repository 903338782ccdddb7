import { TokenBucket } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { UsageRate } from '../../src/quotas/usage-rate.ts'
// The fixtures are the output of Apache Kafka 4.3.1's sensors for random usage, as [time, amount, throttle time].
import kafka from './kafka-throttle-times.json' with { type: 'json' }

const throttled = (sensors: readonly { readonly uses: readonly (readonly number[])[] }[]): number =>
  sensors.flatMap(({ uses }) => uses).filter(([, , waitMs]) => waitMs !== 0).length

describe('the throttle times of Apache Kafka', () => {
  it('are not all zero in the fixtures', () => {
    expect(throttled(kafka.rate)).toBeGreaterThan(40)
    expect(throttled(kafka.tokens)).toBeGreaterThan(40)
  })

  it.each(kafka.rate)('are reproduced for a rate limit of $limit in $windows windows of $windowMs ms', (sensor) => {
    const rate = new UsageRate({ count: sensor.windows, lengthMs: sensor.windowMs }, sensor.uses[0]?.[0] ?? 0)
    const waits = sensor.uses.map(([atMs = 0, amount = 0]) => {
      rate.record(amount, atMs)
      return [atMs, amount, rate.waitMs(sensor.limit, atMs)]
    })
    expect(waits).toEqual(sensor.uses)
  })

  it.each(kafka.tokens)(
    'are reproduced for $limit mutations per second in $windows windows of $windowMs ms',
    (sensor) => {
      let nowUs = 0
      const bucket = new TokenBucket({ monotonicUs: () => nowUs }, (sensor.windows * sensor.windowMs) / 1000)
      bucket.rate = sensor.limit
      const waits = sensor.uses.map(([atMs = 0, amount = 0]) => {
        nowUs = atMs * 1000
        bucket.take(amount)
        return [atMs, amount, Math.round(bucket.waitUs() / 1000)]
      })
      expect(waits).toEqual(sensor.uses)
    },
  )
})
