import { expect, test } from 'vitest'
import { schemaRegistry } from '../../../../registry/src/index.ts'
import { FakeRegistry } from '../../../../registry/test/fake-registry.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const schema = { type: 'record', name: 'Invoice', fields: [{ name: 'id', type: 'int' }] }

test.each([
  { problem: 'an incompatible output schema', failure: 409, topic: 'invoices', dead: ['x'] },
  { problem: 'an unregistered output schema', failure: 404, topic: 'invoices', dead: ['x'] },
  { problem: 'an optional output without a schema', failure: 404, topic: 'replies', dead: ['1', 'x'] },
  { problem: "a busy registry in the handler's own call", failure: 503, topic: null, dead: ['x'] },
  { problem: "an unreachable registry in the handler's own call", failure: 'close', topic: null, dead: ['x'] },
] as const)('with $problem, the dead letters are $dead', async ({ failure, topic, dead }) => {
  await using server = await FakeRegistry.start()
  await using cluster = await FakeCluster.with('orders')
  for (const name of ['invoices', 'replies', 'dead']) cluster.topic(name)
  ScriptedGroup.on(cluster)
  cluster.write('orders', 0, '1', 'x')
  server.failures.push(failure)
  const format = schemaRegistry({ url: server.url, retries: 0 }).avro<object>({ schema })
  const client = cluster.client()
  const producer = client.producer({ value: format })
  const consumer = client.consumer({ group: 'billing', topics: ['orders'] })
  const running = consumer.run({ deadLetter: 'dead', optionalOutputs: ['replies'] }, async ({ offset }) => {
    const value = { id: offset === 0 ? 1 : 'x' }
    if (topic === null) await format.prepareEncode?.(value, { topic: 'invoices', part: 'value' })
    await producer.send({ topic: topic ?? 'invoices', value })
  })
  await expect.poll(() => cluster.values('dead'), { timeout: 15_000 }).toContain('x')
  await Promise.all([consumer.close(), running])
  expect(cluster.values('dead')).toEqual(dead)
})
