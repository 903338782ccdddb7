import { describe, expect, inject, it } from 'vitest'
import { QuorumSimulation } from './sim/quorum-simulation.ts'

const STEPS = 1500
const counts = new Map<string, number>()

function storm(seed: number): QuorumSimulation {
  const simulation = new QuorumSimulation(seed, [1, 3, 3, 3, 5][seed % 5] as number)
  try {
    simulation.storm(STEPS)
    simulation.converge()
    if (simulation.size > 1) simulation.outliveDisk()
  } catch (error) {
    const what = error instanceof Error ? error.message : String(error)
    throw new Error(`seed ${seed}: ${what}`, { cause: error })
  }
  for (const [name, count] of simulation.counts) counts.set(name, (counts.get(name) ?? 0) + count)
  return simulation
}

/** Seeds that together cover every quorum size and every kind of fault, including the rare disk wipe. */
const VARIED = [5, 14, 16, 31]
const first = Number(process.env['MILLRACE_SEED'] ?? 1)
const seeds = [...new Set([...VARIED, ...Array.from({ length: 2 * inject('depth') }, (_, at) => first + at)])]

describe('quorum members with random crashes, lost writes and broken connections', () => {
  it.each(seeds)('agree, and work again afterwards (seed %i)', (seed) => {
    expect(storm(seed).committed).toBeGreaterThan(0)
  })

  it('behave identically for the same seed', () => {
    expect(storm(7).fingerprint).toBe(storm(7).fingerprint)
  })

  it('replace a dead leader long before the election timeout of one second', () => {
    const times = Array.from({ length: 40 }, (_, seed) => new QuorumSimulation(1000 + seed, 3).failoverMs())
    const sorted = times.toSorted((a, b) => a - b)
    expect(sorted[36]).toBeLessThan(400)
  })

  it('had every kind of fault in some run', () => {
    const wanted = [
      'powerCut',
      'crash',
      'restart',
      'wiped',
      'damaged',
      'flipped',
      'forgot',
      'stall',
      'stop',
      'cut',
      'hang',
    ]
    expect(wanted.filter((name) => (counts.get(name) ?? 0) === 0)).toEqual([])
  })
})
