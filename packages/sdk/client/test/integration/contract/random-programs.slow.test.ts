import { afterAll, expect, inject, test } from 'vitest'
import { createTestCluster } from '../../../../../node/testing/src/index.ts'
import { MODES } from './application.ts'
import { EVENTS, PROGRAM_PROPERTIES, RandomProgram } from './random-program.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const cluster = await createTestCluster({ properties: PROGRAM_PROPERTIES })
afterAll(() => cluster.close())

// Run the programs concurrently, because they spend most of their time waiting for their groups.
for (let first = FIRST; first < FIRST + 3 * inject('depth'); first += 3)
  test.concurrent.each(MODES)(
    `random programs from seed ${first} keep the contract: %s`,
    async (mode) => {
      const { connection } = cluster
      const programs = [0, 1, 2].map((at) => new RandomProgram({ connection, mode, seed: first + at, events: EVENTS }))
      await expect(Promise.all(programs.map((program) => program.run()))).resolves.toHaveLength(3)
    },
    240_000,
  )
