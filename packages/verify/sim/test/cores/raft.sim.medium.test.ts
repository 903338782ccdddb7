import { describe, expect, inject, it } from 'vitest'
import { RaftSimulation, type RaftSimulationOptions } from '../../src/cores/raft/raft-simulation.ts'

/**
 * Fixed seeds that together cover every kind of fault. The coverage thresholds are checked only for these seeds,
 * because other seeds could fall short by chance.
 */
const VARIED = [1, 2, 3, 4, 5, 6]
const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = new Set([...VARIED, ...Array.from({ length: 6 * inject('depth') }, (_, at) => FIRST + at)])

describe('the simulation of a Raft group', () => {
  it('finds no violation, and the seeds together include every kind of fault', () => {
    const counts = new Map<string, number>()
    let committed = 0
    let rounds = 0
    for (const seed of SEEDS) {
      const result = run({ seed })
      expect(result.committed).toBeGreaterThan(1)
      if (!VARIED.includes(seed)) continue
      committed += result.committed
      rounds += result.confirmedRounds
      for (const [name, count] of result.counts) counts.set(name, (counts.get(name) ?? 0) + count)
    }
    const wanted = ['crash', 'restart', 'wiped', 'voters added', 'voters removed', 'transfer', 'breakLink', 'fetch']
    expect(wanted.filter((name) => (counts.get(name) ?? 0) * 20 < VARIED.length)).toEqual([])
    expect(committed).toBeGreaterThan(50 * VARIED.length)
    expect(rounds).toBeGreaterThan(5 * VARIED.length)
  })

  it('repeats the same events for the same seed', () => {
    const first = runTraced(3)
    expect(runTraced(3)).toEqual(first)
    expect(runTraced(4)).not.toEqual(first)
  })
})

function run(options: RaftSimulationOptions): ReturnType<RaftSimulation['run']> {
  try {
    return new RaftSimulation(options).run()
  } catch (error) {
    throw new Error(`seed ${options.seed}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
}

function runTraced(seed: number): readonly string[] {
  const lines: string[] = []
  new RaftSimulation({ seed, trace: (line) => lines.push(line) }).run()
  return lines
}
