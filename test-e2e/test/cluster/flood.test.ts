import { expect, it } from 'vitest'
import { type FloodOptions, floods } from '../../src/faults/flood/scenario.ts'
import { whyNoMemoryCgroup } from '../../src/harness/cluster/memory-cgroup.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../src/harness/cluster/local-cluster.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const OPTIONS: FloodOptions = {
  kinds: ['producers', 'groups', 'transactional-ids'],
  seconds: 20,
  speed: 0.1,
  nodes: 3,
  memoryBytes: 384 * 2 ** 20,
  properties: FEW_INTERNAL_PARTITIONS,
}

it.skipIf(whyNoMemoryCgroup() !== null)(
  'floods and a killed node do not harm a transactional service, and doctor names the clients',
  { timeout: 400_000 },
  async () => {
    const outcome = await runScenario(floods(OPTIONS))
    expect(outcome).toMatchObject(PASSED)
    expect(outcome.tables['floods']?.filter((row) => row['namedAfterSeconds'] === 'never')).toEqual([])
  },
)
