import { expect, inject, it } from 'vitest'
import { clusterForUpgrades, runUpgrades } from './upgrades.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 4 * inject('depth') }, (_, at) => FIRST + at)

it.each(SEEDS)('an upgraded application equals a recomputed one, or is refused (MILLRACE_SEED=%d)', async (seed) => {
  await using cluster = await clusterForUpgrades()
  const { story, faults } = await runUpgrades(cluster, seed)
  expect(faults.length === 0 ? [] : [...story, ...faults]).toEqual([])
})
