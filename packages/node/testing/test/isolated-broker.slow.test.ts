import { createClient } from '@millrace/client'
import { expect, it } from 'vitest'
import { createTestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

const QUICK = { 'broker.session.timeout.ms': '2000', 'broker.heartbeat.interval.ms': '200' }
const WAIT = { timeoutMs: 60_000 }

it('a consumer and a new producer leave a leader that is cut off from the other nodes', async () => {
  await using cluster = await createTestCluster({ nodes: 3, topics: { orders: {} }, properties: QUICK, http: true })
  await cluster.inSync('orders', WAIT)
  const isolated = await cluster.leader('orders', 0, WAIT)
  const bootstrap = [cluster.bootstrap[isolated - 1] as string]
  await using reader = createClient({ bootstrap: cluster.bootstrap, clientId: 'reader' })
  const values = new Set<string>()
  const consumer = reader.consumer({ group: 'billing', topics: ['orders'], from: 'earliest' })
  void consumer.run(({ value }) => void values.add(String(value))).catch(() => undefined)
  await cluster.send('orders', [{ value: 'before' }])
  await eventually('the first record', async () => (values.size === 1 ? true : null))
  for (const other of [1, 2, 3]) if (other !== isolated) cluster.cut(isolated, other)
  const get = async (path: string): Promise<string> => (await fetch(`${cluster.http[isolated - 1]}${path}`)).text()
  await eventually('the isolation', async () => ((await get('/readyz')).includes('"isolated"') ? true : null))
  expect(await get('/metrics')).toMatch(/^millrace_broker_isolated\S* 1$/m)
  await using writer = createClient({ bootstrap, clientId: 'writer' })
  await writer.producer().send({ topic: 'orders', value: 'after' })
  await eventually('the second record', async () => (values.size === 2 ? true : null))
})
