// Runs small rounds of `npm run e2e -- random-applications`, with a single worker that gets killed. By default, there
// is one round per database.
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
  workers: 1,
  disturbances: ['kills of a worker'],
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
