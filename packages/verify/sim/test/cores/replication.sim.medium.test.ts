import { describe, expect, inject, it } from 'vitest'
import type { GroupOptions, GroupResult } from '../../src/cores/replication/group.ts'
import { runGroup } from '../../src/cores/replication/run.ts'

/** Set MILLRACE_SEED to start with another seed, and MILLRACE_DEPTH to run more seeds. */
const FIRST_SEED = Number(process.env['MILLRACE_SEED'] ?? '1')
const DEPTH = inject('depth')

type Kind = Omit<GroupOptions, 'seed'>

/** After a violation, runs the seed again with a trace, and adds the last events to the error. */
function runSeed(seed: number, kind: Kind): GroupResult {
  try {
    return runGroup({ ...kind, seed })
  } catch (error) {
    const what = `seed ${seed}, ${kind.flushMode}${kind.unclean === true ? ', unclean elections' : ''}: ${String(error)}`
    throw new Error(`${what}\n${lastLines(seed, kind)}`, { cause: error })
  }
}

function lastLines(seed: number, kind: Kind): string {
  const lines: string[] = []
  try {
    runGroup({ ...kind, seed, trace: (line) => lines.push(line) })
  } catch {
    // Expected: the replay throws the same violation.
  }
  return lines.slice(-40).join('\n')
}

function runSeeds(seeds: number, kind: Kind): GroupResult {
  const total = { events: 0, committed: 0, acked: 0, elections: 0, handovers: 0, truncations: 0, uncleanElections: 0 }
  const many = seeds * DEPTH
  for (let seed = FIRST_SEED; seed < FIRST_SEED + many; seed++) {
    const result = runSeed(seed, kind)
    for (const key of Object.keys(total) as (keyof GroupResult)[]) total[key] += result[key]
  }
  return total
}

const LIMIT_MS = 300_000 * DEPTH

describe('the simulation of the replicas of a partition', () => {
  it(
    'loses no committed record with fsync, and the replicas become equal',
    () => {
      const total = runSeeds(9, { flushMode: 'fsync' })
      expect(total.acked).toBeGreaterThan(0)
      expect(total.truncations).toBeGreaterThan(0)
      expect(total.handovers).toBeGreaterThan(0)
      expect(total.elections).toBeGreaterThan(0)
    },
    LIMIT_MS,
  )

  it(
    'loses no committed record with pagecache, when brokers leave the ELR after a restart',
    () => {
      const total = runSeeds(7, { flushMode: 'pagecache' })
      expect(total.acked).toBeGreaterThan(0)
      expect(total.truncations).toBeGreaterThan(0)
    },
    LIMIT_MS,
  )

  it(
    'loses no record that was committed after an unclean election, and the replicas become equal',
    () => {
      const total = runSeeds(4, { flushMode: 'fsync', unclean: true })
      runSeeds(3, { flushMode: 'pagecache', unclean: true })
      expect(total.uncleanElections).toBeGreaterThan(0)
    },
    LIMIT_MS,
  )

  it('repeats the same events for the same seed', () => {
    const runTraced = (): string[] => {
      const lines: string[] = []
      runGroup({ seed: FIRST_SEED, flushMode: 'fsync', trace: (line) => lines.push(line) })
      return lines
    }
    expect(runTraced()).toEqual(runTraced())
  })
})
