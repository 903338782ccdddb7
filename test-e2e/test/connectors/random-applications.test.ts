// Runs small rounds of `npm run e2e -- random-applications`, with a single worker. Kills of databases and the S3 server
// are covered by the connectors' own tests.
import { join } from 'node:path'
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, inject, it } from 'vitest'
import { DATABASES } from '../../src/harness/databases/connection.ts'
import { type ApplicationsOptions, randomApplications } from '../../src/faults/random-applications/scenario.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: inject('depth') }, (_, round) => SEED + round)
const PLAN: Omit<ApplicationsOptions, 'database'> = {
  applications: 1,
  acts: 1,
  forMs: 0,
  nodes: 1,
  workers: 1,
  disturbances: ['worker-kill'],
  hits: 1,
  phases: ['stream'],
  steps: Math.min(300, 100 * inject('depth')),
  scale: 0.2,
  stableMs: 100_000,
  out: join(import.meta.dirname, '../../../.cache/random-applications'),
}

it.skipIf(!HAS_SERVERS).each(DATABASES.flatMap((database) => SEEDS.map((seed) => [database, seed] as const)))(
  "topics and sink match a random application's tables after the worker is killed: %s, seed %i",
  async (database, seed) => {
    const outcome = await runScenario(randomApplications({ ...PLAN, database }), { seed })
    expect(outcome).toMatchObject({ ...PASSED, figures: { comparisons: 1 } })
  },
)

it.skipIf(!HAS_SERVERS).each(['postgres', 'mariadb'] as const)(
  'connectors write every change once and in order when a broker or the worker is killed: %s',
  { timeout: 1_200_000 * inject('depth') },
  async (database) => {
    const faults = { nodes: 3, disturbances: ['broker-kill', 'worker-kill'], hits: inject('depth') } as const
    // The sources of a round with an even seed write exactly once.
    const scenario = randomApplications({ ...PLAN, ...faults, database, steps: 20 })
    const outcome = await runScenario(scenario, { seed: 2 * SEED })
    expect(outcome).toMatchObject({ ...PASSED, figures: { 'changes of ledgers, repeated': 0 } })
    expect(outcome.figures['changes of ledgers']).toBeGreaterThan(0)
  },
)
