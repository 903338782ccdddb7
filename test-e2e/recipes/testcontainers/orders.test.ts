import assert from 'node:assert'
import { test } from 'node:test'
import { createClient } from '@millrace/client'
import { GenericContainer, Wait } from 'testcontainers'

await test('an order arrives', async () => {
  await using container = await new GenericContainer(process.env['MILLRACE_IMAGE'] ?? 'millrace:local')
    .withCommand(['dev', '--advertise-file', '/tmp/address', '--topic', 'orders'])
    .withExposedPorts(9092)
    .withWaitStrategy(Wait.forLogMessage('Waiting for the address'))
    .withStartupTimeout(240_000)
    .start()
  const bootstrap = `${container.getHost()}:${container.getMappedPort(9092)}`
  await container.exec(['sh', '-c', `echo ${bootstrap} > /tmp/address; until millrace health; do sleep 1; done`])

  await using client = createClient({ bootstrap: [bootstrap] })
  await client.producer().send({ topic: 'orders', value: 'order 1' })
  for await (const { value } of client.consumer({ group: 'billing', topics: ['orders'] }))
    return assert.equal(Buffer.from(value ?? []).toString(), 'order 1')
})
