// A short run of `npm run e2e -- registries`, with only a few kills.
import { expect, it } from 'vitest'
import { registries } from '../../src/faults/registries/scenario.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../src/harness/cluster/local-cluster.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'
import { step } from '../../src/harness/trial/schedules.ts'

it('schema registries lose nothing and agree, although each is killed, and a broker too', async () => {
  const schedule = [0, 1, 2].map((at) => step({ kind: 'kill', workers: [at], nodes: at === 1 ? [2] : [], forMs: 500 }))
  expect(await runScenario(registries({ schedule, settings: FEW_INTERNAL_PARTITIONS }))).toMatchObject(PASSED)
}, 600_000)
