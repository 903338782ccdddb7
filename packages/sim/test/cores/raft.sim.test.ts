import { describe, expect, inject, it } from 'vitest'
import { Storm, type StormOptions } from '../../src/cores/raft/storm.ts'

const DEPTH = inject('depth')

describe('the simulation of a Raft group', () => {
  it('finds no violation, and the seeds together include every kind of fault', () => {
    const counts = new Map<string, number>()
    let committed = 0
    let rounds = 0
    for (let seed = 1; seed <= 34 * DEPTH; seed++) {
      const result = run({ seed })
      expect(result.committed).toBeGreaterThan(1)
      committed += result.committed
      rounds += result.confirmedRounds
      for (const [name, count] of result.counts) counts.set(name, (counts.get(name) ?? 0) + count)
    }
    const wanted = ['crash', 'restart', 'wiped', 'voters added', 'voters removed', 'transfer', 'breakLink', 'fetch']
    expect(wanted.filter((name) => (counts.get(name) ?? 0) * 6 < 10 * DEPTH)).toEqual([])
    expect(committed).toBeGreaterThan(1_700 * DEPTH)
    expect(rounds).toBeGreaterThan(170 * DEPTH)
  })

  it('repeats the same events for the same seed', () => {
    expect(told(3)).toEqual(told(3))
    expect(told(3)).not.toEqual(told(4))
  })
})

function run(options: StormOptions): ReturnType<Storm['run']> {
  try {
    return new Storm(options).run()
  } catch (error) {
    throw new Error(`seed ${options.seed}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
}

function told(seed: number): readonly string[] {
  const lines: string[] = []
  new Storm({ seed, trace: (line) => lines.push(line) }).run()
  return lines
}
