// Runs a few seeds of the random administrator on each database. `main.ts` runs more, and replays one.
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, inject, it } from 'vitest'
import { DATABASE_NAMES, type Outcome, PATIENCE_MS, runSeeds } from './seeds.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 4 * inject('depth') }, (_, at) => SEED + at)

it.skipIf(!HAS_SERVERS).each(DATABASE_NAMES)(
  `each topic equals its table again by itself, and harmless changes cause no repair: %s, from seed ${SEED}`,
  async (database) => {
    const outcomes: Outcome[] = []
    const onOutcome = (outcome: Outcome): void => void outcomes.push(outcome)
    const counts = await runSeeds({ database, seeds: SEEDS.values(), patienceMs: PATIENCE_MS, onOutcome })
    expect(outcomes.flatMap(({ fault, report }) => (fault === null ? [] : [report])).join('\n\n')).toBe('')
    expect(counts.get('comparison: exact')).toBeGreaterThan(SEEDS.length)
  },
  SEEDS.length * 120_000,
)
