// Tests that the shared parts of the fault programs cannot pass a run that went wrong, or that tested nothing.
import { rmSync } from 'node:fs'
import type { Mix } from '@millrace/chaos'
import { expect, it, onTestFinished } from 'vitest'
import { until } from '../../src/harness/cluster/cluster-view.ts'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'
import { Load } from '../../src/harness/trial/load.ts'
import { type Outcome, type Plan, runScenario } from '../../src/harness/trial/scenario.ts'
import { custom } from '../../src/harness/trial/schedules.ts'
import { Stage } from '../../src/harness/trial/stage.ts'
import { nodeCommand } from '../../src/harness/trial/worker-process.ts'

const OBSERVED = custom('a fault', async () => true)

function run(plan: (stage: Stage) => Partial<Plan>): Promise<Outcome> {
  return runScenario(async (stage) => {
    const { cluster } = await stage.open(prepareCluster(1))
    onTestFinished(() => rmSync(cluster.directory, { recursive: true, force: true }))
    return { progress: () => 1, schedule: [OBSERVED], check: async () => ({}), ...plan(stage) }
  })
}

it('a run fails with each finding: a violation, a stalled schedule, and a crashed worker or node', async () => {
  const { verdict, violations } = await run((stage) => {
    async function* schedule(): AsyncGenerator<Mix> {
      yield OBSERVED
      const worker = await stage.startWorker(nodeCommand('--eval', ''))
      await until('a crash', 60_000, () => worker.crashes > 0)
      await stage.cluster?.node(1).kill()
      throw new Error('no progress')
    }
    return { schedule: schedule(), check: async () => (stage.report({ lost: [7, 8], doubled: [] }), {}) }
  })
  expect(verdict).toBe('failed')
  expect(violations).toEqual([
    'stalled: Error: no progress',
    'lost: 2 in all: 7; 8',
    expect.stringMatching(/^worker-crashed: /),
    'crashed: node 1 exited by itself',
  ])
})

it('a run is inconclusive if no fault was observed, or if its check broke off', async () => {
  const outcome = await run(() => ({
    schedule: [custom('a fault without effect', async () => false)],
    check: () => Promise.reject(new Error('unreadable')),
  }))
  expect(outcome).toMatchObject({ verdict: 'inconclusive', violations: [] })
  expect(outcome.reasons).toEqual([expect.stringContaining('unreadable'), expect.stringContaining('No fault')])
})

it('a load counts only acknowledged operations as lost, and any repeated one as doubled', async () => {
  await using stage = new Stage()
  const load = new Load(stage, { rate: 1_000, count: 4 }, async (number) => {
    if (number === 3) throw new Error('refused')
  })
  await load.ended
  await load.stop()
  expect(load.failures).toEqual(['3: Error: refused'])
  expect(load.compare([0, 2, 2])).toEqual({ lost: [1], doubled: [2] })
})
