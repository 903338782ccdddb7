// A short version of `npm run e2e -- soak`. Only the full version measures memory.
import { availableParallelism } from 'node:os'
import { expect, it } from 'vitest'
import { hasProc } from '../../src/harness/cluster/proc.ts'
import { Churn } from '../../src/faults/soak/churn.ts'
import { leftovers } from '../../src/faults/soak/leftovers.ts'
import { SoakCluster } from '../../src/faults/soak/soak-cluster.ts'
import { type Point, computeTrend } from '../../src/faults/soak/trend.ts'

const NODES = 2
const CYCLES = 2
const EXPIRY_MS = 600_000

it.skipIf(!hasProc)(
  'deleted and expired resources leave no directory, descriptor, group, producer or metric behind',
  { timeout: 2 * EXPIRY_MS },
  async () => {
    await using cluster = await SoakCluster.start(NODES)
    await new Churn(cluster, availableParallelism()).run(({ cycles }) => cycles >= CYCLES)
    expect(await leftovers(cluster, EXPIRY_MS)).toEqual({})
  },
)

it.each([
  ['noise', 'flat', (minute: number) => 100 + ((minute * 7919) % 9)],
  ['a high sawtooth', 'flat', (minute: number) => 100 + 50 * (minute % 10)],
  ['a cache that fills', 'settles', (minute: number) => Math.min(20 * minute, 400)],
  ['a node that takes over a job', 'steps', (minute: number) => (minute < 55 ? 100 : 150)],
  ['a leak below a sawtooth', 'grows', (minute: number) => minute + 50 * (minute % 4)],
])('the trend of %s is "%s"', (_, verdict, valueAt) => {
  const points = Array.from({ length: 80 }, (__, minute): Point => [minute, valueAt(minute)])
  expect(computeTrend(points, 10).verdict).toBe(verdict)
})
