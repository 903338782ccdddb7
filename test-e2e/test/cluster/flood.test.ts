import { expect, it, onTestFinished } from 'vitest'
import { failures, Trial, type TrialOptions } from '../../src/faults/flood/trial.ts'
import { whyNoMemoryCgroup } from '../../src/harness/cluster/memory-cgroup.ts'
import { FEW_INTERNAL_PARTITIONS } from '../../src/harness/cluster/local-cluster.ts'

const OPTIONS: TrialOptions = {
  kinds: ['producers', 'groups', 'transactional-ids'],
  seconds: 20,
  speed: 0.1,
  nodes: 3,
  memoryBytes: 384 * 2 ** 20,
  properties: FEW_INTERNAL_PARTITIONS,
  say: () => {},
}

it.skipIf(whyNoMemoryCgroup() !== null)(
  'floods and a killed node do not harm a transactional service, and doctor names the clients',
  { timeout: 400_000 },
  async () => {
    const trial = await Trial.prepare(OPTIONS)
    onTestFinished(() => trial.stop())
    const report = await trial.run()
    expect(failures(report)).toEqual([])
    expect(report.floods.filter(({ namedAfterSeconds }) => namedAfterSeconds === null)).toEqual([])
  },
)
