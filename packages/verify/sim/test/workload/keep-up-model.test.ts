import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { deadlineMs, drawTraffic, idealLags } from '../../src/workload/keep-up/model.ts'
import { drawKeepUp, type KeepUpPlan } from '../../src/workload/keep-up/plan.ts'

const draw = (): Draw => new Draw(new SeededRandom('model'))
const PLAN: KeepUpPlan = { ...drawKeepUp(0, draw()), concurrency: 2, callMs: 0, recordMs: 10 }

function lags(changes: Partial<KeepUpPlan>): number[] {
  const arrivals = [1, 1, 2].map((key) => ({ atMs: 0, key, partition: 0 }))
  return idealLags({ ...PLAN, ...changes }, arrivals, 0).map(Math.round)
}

describe('the ideal consumer', () => {
  it('waits only for the order of its mode and for a free slot', () => {
    expect(lags({ mode: 'run' })).toEqual([11, 22, 33])
    expect(lags({ mode: 'run by key' })).toEqual([11, 22, 11])
    expect(lags({ mode: 'queue' })).toEqual([11, 11, 22])
  })

  it('takes all waiting records in one call, and never waits for more', () => {
    expect(lags({ mode: 'runBatches', callMs: 100, recordMs: 0 })).toEqual([110, 220, 220])
  })

  it('allows 200 ms of lag for 20 ms batches and a 10 ms round trip, even after the pause', () => {
    const conditions = { callMs: 20, recordMs: 0, partitions: 1, roundTripMs: 10, recordsPerSecond: 100 }
    const traffic = drawTraffic({ ...PLAN, ...conditions, mode: 'batches()', pauseMs: 1_000 }, draw())
    const usual = traffic.arrivals.filter(({ atMs }) => atMs < 2_800 || atMs > 4_100)
    expect(usual.length).toBeGreaterThan(600)
    expect(Math.max(...usual.map((arrival) => deadlineMs(traffic, arrival) - arrival.atMs))).toBeLessThan(200)
  })
})
