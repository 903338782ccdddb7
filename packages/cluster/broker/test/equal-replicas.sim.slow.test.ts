import { expect, inject, it } from 'vitest'
import { checkEqualReplicas } from './equal-replicas.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 4 * inject('depth') }, (_, at) => FIRST + at)

it.each(SEEDS)('replicas are equal after elections, and keep nothing that is deleted: seed %i', async (seed) => {
  await expect(checkEqualReplicas(seed)).resolves.toBeUndefined()
})
