import { createClient } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { connectTo, jsonLines, run } from '../command.ts'

const ORDER = { type: 'record', name: 'Order', fields: [{ name: 'id', type: 'string' }] } as const
const REPORTING = { 'confluent.value.schema.validation': 'true', 'schema.validation.mode': 'report' }

test('one run of doctor names an invalid record, its writer and the group that it has stopped', async () => {
  await using cluster = await createTestCluster({
    http: true,
    registry: true,
    topics: { orders: { partitions: 1, configs: REPORTING } },
  })
  const value = schemaRegistry({ url: cluster.registry }).avro({ schema: ORDER })
  await cluster.client.producer({ value }).send({ topic: 'orders', value: { id: '1' } })
  await using otherTeam = createClient({ ...cluster.connection, clientId: 'import' })
  await otherTeam.producer().send({ topic: 'orders', value: '{"id":"2"}' })
  const billing = cluster.client.consumer({ group: 'billing', topics: ['orders'], from: 'earliest', value })
  await expect(billing.run(() => undefined)).rejects.toThrow('cannot be decoded')

  const doctor = async () =>
    jsonLines(await run(['doctor', '--json', ...connectTo(cluster)]))
      .filter(({ check }) => check === 'validation' || check === 'groups')
      .map(({ message }) => message)
  await expect
    .poll(doctor, { interval: 500, timeout: 60_000 })
    .toEqual([
      expect.stringMatching(/1 invalid record from User:\w+ \(client import at .*at offset 1 of partition 0/),
      expect.stringMatching(/Group billing has stopped: .* at offset 1 of partition 0 of topic orders/),
    ])
  const query = ['query', 'select * from orders where error is not null', '--json', '--registry', cluster.registry]
  expect(jsonLines(await run([...query, ...connectTo(cluster)]))).toMatchObject([
    { offset: 1, error: 'the value has no schema ID' },
  ])
}, 180_000)
