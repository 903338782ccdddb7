import { expect, it } from 'vitest'
import { findViolation, LAWS } from './laws.ts'

it.each(Object.keys(LAWS))('%s', { timeout: 600_000 }, async (law) => {
  for (let seed = 1; seed <= 100; seed++) expect(await findViolation(law, seed), `seed ${seed}`).toBeNull()
})
