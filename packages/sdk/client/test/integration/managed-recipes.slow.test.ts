import { parseProperties } from '@millrace/base'
import { connectionOptions, createClient, text } from '@millrace/client'
import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { createTestCluster } from '../../../../node/testing/src/index.ts'

const PAGE = readFileSync(new URL('../../../../../docs/develop/managed-kafka.md', import.meta.url), 'utf8')

it.each([
  ['Amazon MSK', 'USER', { imitate: 'msk-iam' }],
  ['Azure Event Hubs', '$ConnectionString', { imitate: 'event-hubs' }],
  ['Confluent Cloud', 'USER', {}],
  ['Aiven', 'USER', {}],
  ['Redpanda Cloud', 'USER', { imitate: 'kafka-2.8' }],
] as const)("the manual's recipe for %s writes and reads", async (service, user, options) => {
  await using cluster = await createTestCluster({ ...options, users: { [user]: 'PASSWORD' }, topics: { orders: {} } })
  const recipe = parseProperties(/```properties\n(.*?)```/s.exec(PAGE.split(`## ${service}`)[1] ?? '')?.[1] ?? '')
  expect(recipe).not.toEqual([])
  // Use the test cluster's address, CA and IAM access key. Default AWS credentials would query a metadata server.
  const local = Object.entries(cluster.login(user).clientProperties).filter(
    ([key]) => /^(bootstrap|ssl)\./.test(key) || (key === 'sasl.jaas.config' && service === 'Amazon MSK'),
  )
  const settings = {
    ...Object.fromEntries(recipe.map(({ key, value }) => [key, value])),
    'ssl.truststore.location': '',
    ...Object.fromEntries(local),
  }
  await using client = createClient(await connectionOptions(settings))
  await client.producer().send({ topic: 'orders', value: 'one' })
  const records = client.consumer({ group: 'billing', topics: ['orders'], value: text })[Symbol.asyncIterator]()
  expect(await records.next()).toMatchObject({ value: { value: 'one' } })
  await records.return?.()
})
