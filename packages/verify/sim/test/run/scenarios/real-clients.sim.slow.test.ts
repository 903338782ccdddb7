import { describe, expect, inject, it } from 'vitest'
import { drawPlan } from '../../../src/run/plan/draw-plan.ts'
import type { Plan } from '../../../src/run/plan/plan.ts'
import { runPlan } from '../../../src/run/run.ts'
import type { ProducerPlan, ProgramPlan } from '../../../src/workload/programs/plan.ts'
import { small } from '../small-plan.ts'

const S = 1_000_000
const SEEDS = 2 * inject('depth')

const producer: ProducerPlan = {
  kind: 'producer',
  name: 'producer-1',
  errorsPer1000: 0,
  options: {
    acks: 'all',
    idempotent: true,
    compression: 'gzip',
    lingerMs: 5,
    batchBytes: 300,
    maxBatchBytes: 900_000,
    bufferBytes: 5_000,
    deliveryTimeoutMs: 10_000,
    requestTimeoutMs: 1_000,
  },
  loadsFormat: false,
  steps: Array.from({ length: 40 }, () => {
    return { waitMs: 100, do: 'send', records: 4, bytes: 100, together: false, abortMs: null }
  }),
}

function planned(programs: readonly ProgramPlan[]): Plan {
  const plan = small({ horizonUs: 6 * S })
  return { ...plan, clients: { ...plan.clients, count: 1, rates: { groups: 0, deletingPercent: 0 }, programs } }
}

describe('programs that use the real client', () => {
  it('write and read in a simulated cluster deterministically', async () => {
    const reader: ProgramPlan = {
      kind: 'member',
      name: 'reader-1',
      errorsPer1000: 0,
      protocol: 'auto',
      reads: 'run',
      concurrency: 1,
      orderBy: 'partition',
      commitIntervalMs: 100,
      slowPercent: 0,
      failPercent: 10,
      steps: [{ waitMs: 3_000, do: 'kill' }],
    }
    const plan = planned([producer, reader])
    const [first, again] = [await runPlan(plan, { traceLines: 10_000 }), await runPlan(plan)]
    expect(first.violation).toBeNull()
    expect(again.digest).toBe(first.digest)
    const trace = first.trace.map(({ who, text }) => `${who}: ${text}`)
    expect(trace.filter((line) => /^producer-1.1: send .* ok$/.test(line)).length).toBeGreaterThan(100)
    expect(trace.some((line) => line.startsWith('reader-1.2: rebalance: gets'))).toBe(true)
  })

  it('find a record that nobody handles', async () => {
    const absent: ProgramPlan = {
      kind: 'member',
      name: 'reader-1',
      errorsPer1000: 0,
      protocol: 'auto',
      reads: 'run',
      concurrency: 1,
      orderBy: 'partition',
      commitIntervalMs: 100,
      slowPercent: 0,
      failPercent: 0,
      // The member stays stalled until after the other programs have finished.
      steps: [{ waitMs: 3_000, do: 'stall', forMs: 200_000 }],
    }
    expect((await runPlan(planned([producer, absent]))).violation?.invariant).toBe('unhandled')
  })

  it.each(Array.from({ length: SEEDS }, (_, at) => at + 1))('violate no rule with seed %i', async (seed) => {
    expect((await runPlan(drawPlan(seed, 'real-clients'))).violation).toBeNull()
  })
})
