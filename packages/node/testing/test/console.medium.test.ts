import { expect, test } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

test('a cluster has a console on request, which survives killed nodes', async () => {
  await using cluster = await createTestCluster({
    nodes: 3,
    console: true,
    topics: { orders: { records: [{ value: 'x' }] } },
  })
  const shown = (): Promise<{ readonly topics: readonly object[] }> =>
    eventually('the topics', async () => {
      const answer = await fetch(`${cluster.console}/topics`, { headers: { accept: 'application/json' } })
      return answer.status === 200 ? ((await answer.json()) as { readonly topics: readonly object[] }) : null
    })
  expect(await shown()).toMatchObject({ topics: [{ name: 'orders' }] })
  cluster.kill(1)
  expect(await shown()).toMatchObject({ topics: [{ name: 'orders' }] })
})

test('a cluster without a console says so by an empty address', async () => {
  await using cluster = await createTestCluster()
  expect(cluster.console).toBe('')
})
