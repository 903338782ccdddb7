import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { runChaos } from '../../src/run/run.ts'
import type { Mix } from '../../src/run/schedule.ts'
import type { ChaosNode, Environment } from '../../src/types.ts'

test('a run fails if it ends early because the cluster has not recovered, even if it recovers in the end', async () => {
  await using cluster = await createTestCluster({ nodes: 3 })
  const nodes = [1, 2, 3].map((id) => ({ id, running: true, start: () => cluster.start(id) }))
  const environment: Environment = {
    name: 'processes',
    nodes: nodes as ChaosNode[],
    bootstrap: cluster.bootstrap,
    whyUnsupported: () => null,
    links: async () => {},
    close: async () => {},
  }
  function* crash(): Iterable<Mix> {
    cluster.kill(3)
    nodes[2]!.running = false
    yield { lengthMs: 0, needsSync: true, faults: [] }
  }
  const { violations } = await runChaos({ environment, minutes: 5, seed: 1, version: 'test', mixes: crash() })
  expect(violations).toMatchObject([
    { message: expect.stringMatching(/ended early.*2 of 3 brokers are running/) },
    { invariant: 'crashed' },
  ])
})
