import type { BrokerImage } from '@millrace/metadata'
import { expect, it } from 'vitest'
import { ClockReadings } from '../src/clock-readings.ts'

function image(...fenced: boolean[]): { brokers: Map<number, BrokerImage> } {
  return { brokers: new Map(fenced.map((isFenced, at) => [at + 1, { fenced: isFenced } as BrokerImage])) }
}

it('readings age by the monotonic clock, and are complete once all active brokers have sent a heartbeat', () => {
  let nowUs = 0
  const readings = new ClockReadings({ monotonicUs: () => nowUs, wallMs: () => 7 }, 9)
  readings.record(1, { nodeId: 1, wallMs: 5000, establishedMs: 4000 })
  readings.record(2, null)
  nowUs = 1_000_000
  expect(readings.report(image(false, false, false)).incomplete).toBe(true)
  expect(readings.report(image(false, false, true))).toEqual({
    incomplete: false,
    readings: [
      { nodeId: 1, wallMs: 6000, establishedMs: 5000 },
      { nodeId: 9, wallMs: 7, establishedMs: null },
    ],
  })
})

it('a new controller waits for most brokers, but not forever', () => {
  let nowUs = 0
  const readings = new ClockReadings({ monotonicUs: () => nowUs, wallMs: () => 0 }, 1)
  readings.record(1, { nodeId: 1, wallMs: 0, establishedMs: null })
  expect(readings.report(image(false, true, true)).incomplete).toBe(true)
  nowUs = 30_000_000
  expect(readings.report(image(false, true, true)).incomplete).toBe(false)
})

it.each([
  [3, 30],
  [300, 5],
])('each of %i brokers gets %i reports a minute, and a new session gets one at once', (count, expected) => {
  let nowUs = 0
  const readings = new ClockReadings({ monotonicUs: () => nowUs, wallMs: () => 0 }, 1)
  const cluster = image(...Array.from({ length: count }, () => false))
  const session = {}
  expect(readings.reportTo(session, cluster).incomplete).toBe(true)
  for (const nodeId of cluster.brokers.keys()) readings.record(nodeId, { nodeId, wallMs: 0, establishedMs: 0 })
  let reports = 0
  for (; nowUs < 60_000_000; nowUs += 2_000_000) {
    const report = readings.reportTo(session, cluster)
    expect(report.readings).toHaveLength(report.incomplete ? 0 : count)
    if (!report.incomplete) reports++
  }
  expect(reports).toBe(expected)
  expect(readings.reportTo({}, cluster).readings).toHaveLength(count)
})
