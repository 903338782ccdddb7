import { expect, inject, it } from 'vitest'
import { startCluster } from '../run/workers.ts'
import { backlogFaults } from './backlogs.ts'
import { largeValueFaults, resultBurstFaults } from './bursts.ts'
import { caseOf, faultsOf, timeCase } from './cases.ts'
import { disorderFaults } from './disorder.ts'
import { faultsOnCluster } from './on-cluster.ts'
import { foreignKeyFaults, incompleteWindows } from './repeats.ts'
import { stragglerFaults } from './stragglers.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 12 * inject('depth') }, (_, at) => FIRST + at)
/**
 * Regression seeds: each has exposed a bug in a random search. The seeds listed in the tests below are regression seeds
 * too.
 */
const FOUND = [1_049_687_441, 446_078_067, 307_131_033, 1_827_259_987]

it(`the results of random programs do not depend on when they run (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of [...FOUND, ...SEEDS]) {
    const one = caseOf(seed)
    expect({ seed, program: one.program.text, faults: await faultsOf(one, seed) }).toMatchObject({ faults: [] })
  }
})

it(`asynchronous calls between the steps affect no result (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS) {
    const one = caseOf(seed, { hasCalls: true })
    expect({ seed, program: one.program.text, faults: await faultsOf(one, seed) }).toMatchObject({ faults: [] })
  }
})

it(`record timestamps, backfills and compatible changes affect no result (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of [16, 22, 124, ...SEEDS]) {
    const one = timeCase(seed)
    expect({ seed, program: one.program.text, faults: await faultsOf(one, seed) }).toMatchObject({ faults: [] })
  }
})

it(`a final result is final and complete, whatever arrives or changes (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of [39, 109, 209, 339, ...SEEDS])
    expect({ seed, faults: await disorderFaults(seed) }).toMatchObject({ faults: [] })
})

it(`joins, TTLs and timers have the same results in a backlog as live (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS) expect({ seed, faults: await backlogFaults(seed) }).toMatchObject({ faults: [] })
})

it.each([
  ['join with a TTL', [1, 15]],
  ['asOf with a TTL', [2]],
  ['join of tables with a TTL', [11, 51, 194]],
  ['asOf after a window', [3, 29]],
  ['asOf after calls', [1, 21]],
  ['lookup of a window that closes at the same time', [3, 15]],
  ['deduplication with timers', [3]],
  ['merges that a new version renumbers', [9]],
] as const)('a backlog changes no result: %s', async (program, seeds) => {
  for (const seed of seeds) expect({ seed, faults: await backlogFaults(seed, program) }).toMatchObject({ faults: [] })
})

it(`functions that throw and topics that refuse records cost only what has failed (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of [1344, ...SEEDS]) {
    const one = caseOf(seed, { fails: true })
    expect({ seed, program: one.program.text, faults: await faultsOf(one, seed) }).toMatchObject({ faults: [] })
  }
})

it(`a worker never stops for a record that it may skip (MILLRACE_SEED=${FIRST})`, async () => {
  await using cluster = await startCluster()
  for (const seed of SEEDS.slice(0, 6))
    expect({ seed, faults: await faultsOnCluster(cluster, seed) }).toMatchObject({ faults: [] })
})

it(`records that come again after a crash replace no result by a smaller one (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS)
    expect({ seed, incomplete: await incompleteWindows(seed) }).toMatchObject({ incomplete: [] })
})

it(`a foreign-key join pauses in a fan-out, and survives partial commits (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of [47, 91, ...SEEDS])
    expect({ seed, faults: await foreignKeyFaults(seed) }).toMatchObject({ faults: [] })
})

it(`one slow call does not idle the other slots (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS.slice(0, 3))
    expect({ seed, faults: await stragglerFaults(seed) }).toMatchObject({ faults: [] })
})

it(`a burst of asynchronous results takes several turns (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS.slice(0, 6))
    expect({ seed, faults: await resultBurstFaults(seed) }).toMatchObject({ faults: [] })
})

it(`a burst of large stored values is committed early (MILLRACE_SEED=${FIRST})`, async () => {
  for (const seed of SEEDS.slice(0, 2))
    expect({ seed, faults: await largeValueFaults(seed) }).toMatchObject({ faults: [] })
})
