// A short version of `npm run e2e -- soak`. Only the full version measures memory.
import { availableParallelism } from 'node:os'
import { expect, it } from 'vitest'
import { hasProc } from '../../src/harness/cluster/proc.ts'
import { soak } from '../../src/faults/soak/scenario.ts'
import { type Point, computeTrend } from '../../src/faults/soak/trend.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const NODES = 2
const CYCLES = 2
const EXPIRY_MS = 600_000

it.skipIf(!hasProc)(
  'deleted and expired resources leave no directory, descriptor, group, producer or metric behind',
  { timeout: 2 * EXPIRY_MS },
  async () => {
    const size = { nodes: NODES, minutes: 0, cycles: CYCLES, maxCores: availableParallelism() }
    expect(await runScenario(soak({ ...size, expiryMs: EXPIRY_MS }))).toMatchObject(PASSED)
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
