import { describe, expect, inject, it } from 'vitest'
import { OperatedCluster } from './sim/operated-cluster.ts'

const OPERATIONS = 25
/** Seeds that together cover every kind of operation. */
const VARIED = [1, 2]
const first = Number(process.env['MILLRACE_SEED'] ?? 1)
const seeds = [...new Set([...VARIED, ...Array.from({ length: 2 * inject('depth') }, (_, at) => first + at)])]
const counts = new Map<string, number>()

function incarnation(seed: number): OperatedCluster {
  const cluster = new OperatedCluster(seed)
  try {
    cluster.begin()
    for (let at = 0; at < OPERATIONS; at++) cluster.operate()
    cluster.end()
  } catch (error) {
    throw new Error(`seed ${seed}: ${error instanceof Error ? error.message : String(error)}`, { cause: error })
  }
  for (const [name, count] of cluster.counts) counts.set(name, (counts.get(name) ?? 0) + count)
  return cluster
}

describe('a cluster whose nodes are stopped, moved, replaced and copied', () => {
  it.each(seeds)('stays one cluster, keeps its entries, and has a leader in the end (seed %i)', (seed) => {
    expect(incarnation(seed).committed.size).toBeGreaterThan(0)
  })

  it('had every kind of operation', () => {
    const names = [
      'kill',
      'start',
      'move',
      'moveAll',
      'replaceDisk',
      'loseFolder',
      'restore',
      'startSecond',
      'stopSecond',
    ]
    expect(names.filter((name) => !counts.has(name))).toEqual([])
  })
})
