// Rounds of `npm run e2e -- random-applications`: at depth 1, one for each database.
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, inject, it } from 'vitest'
import { DATABASES } from '../../src/databases/connection.ts'
import { playRound, withStage } from '../../src/random-applications/round.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const STEPS = Math.min(300, 100 * inject('depth'))
const SEEDS = Array.from({ length: inject('depth') }, (_, round) => SEED + 2 * round)

it.skipIf(!HAS_SERVERS).each(DATABASES.flatMap((database) => SEEDS.map((seed) => [database, seed] as const)))(
  'topics give the tables of random applications although the worker is killed: %s, seed %i',
  async (database, seed) => {
    await withStage(database, async (stage) => {
      const { outcomes } = await playRound(stage, [seed, seed + 1], STEPS)
      expect(outcomes.map(({ faults }) => faults)).toEqual([[], []])
    })
  },
)
