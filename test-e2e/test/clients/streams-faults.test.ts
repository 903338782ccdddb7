// Tests that killing workers and brokers does not change a streams application's results.
// `npm run e2e -- streams-faults` does the same with a million records.
import { expect, it } from 'vitest'
import { streamsFaults } from '../../src/faults/streams-faults/scenario.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

it('windows and joins have the results of an undisturbed run while workers and brokers are killed', async () => {
  expect(await runScenario(streamsFaults({ records: 40_000, kills: 4 }), { seed: 5 })).toMatchObject(PASSED)
}, 900_000)
