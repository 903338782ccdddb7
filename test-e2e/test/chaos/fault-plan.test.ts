import { describe, expect, it } from 'vitest'
import { planFaults } from '../../src/harness/cluster/fault-plan.ts'

const OPTIONS = { seed: 7, durationMs: 600_000, workers: 3, brokers: 3, sessionMs: 6_000 }

describe('the faults of a run', () => {
  it('are the same for the same seed, and differ between seeds', () => {
    expect(planFaults(OPTIONS)).toEqual(planFaults(OPTIONS))
    expect(planFaults({ ...OPTIONS, seed: 8 })).not.toEqual(planFaults(OPTIONS))
  })

  it('are over when the run ends', () => {
    const lasts = planFaults(OPTIONS).reduce((sum, { afterMs, forMs }) => sum + afterMs + forMs, 0)
    expect(lasts).toBeLessThanOrEqual(OPTIONS.durationMs)
    expect(lasts).toBeGreaterThan(OPTIONS.durationMs - 20_000)
  })

  it('include workers and brokers alone and together, and workers that stand still for longer than their session', () => {
    const faults = planFaults({ ...OPTIONS, durationMs: 100_000 })
    const kinds = new Set(faults.map(({ kind, workers, brokers }) => `${kind} ${workers.length} ${brokers.length}`))
    expect([...kinds].toSorted()).toEqual([
      'kill 0 1',
      'kill 1 0',
      'kill 1 1',
      'kill 1 2',
      'kill 3 0',
      'pause 1 0',
      'pause 1 1',
    ])
    const pauses = faults.filter(({ kind }) => kind === 'pause')
    expect(pauses.filter(({ forMs }) => forMs <= OPTIONS.sessionMs)).toEqual([])
  })
})
