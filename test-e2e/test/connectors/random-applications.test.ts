// One round of `npm run e2e:random-applications` for each database.
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, it } from 'vitest'
import { DATABASES } from '../../src/databases/connection.ts'
import { playRound, withStage } from '../../src/random-applications/round.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

it.skipIf(!HAS_SERVERS).each(DATABASES)(
  `topics give the tables of random applications although the worker is killed: %s, seed ${SEED}`,
  async (database) => {
    await withStage(database, async (stage) => {
      const { outcomes } = await playRound(stage, [SEED, SEED + 1])
      expect(outcomes.map(({ faults }) => faults)).toEqual([[], []])
    })
  },
)
