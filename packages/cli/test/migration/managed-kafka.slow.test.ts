import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectTo, input, propertiesFile, run } from '../command.ts'

const topics = { orders: { records: [{ value: 'one' }] } }

it.each(['msk-iam', 'event-hubs'] as const)(
  'commands reach an imitation of %s with a properties file',
  async (imitate) => {
    await using cluster = await createTestCluster({ imitate, topics })
    const config = ['--command-config', propertiesFile(cluster)]
    expect(await run(['produce', 'orders', ...config], input(['two\n']))).toMatchObject({ code: 0 })
    expect(await cluster.records('orders')).toHaveLength(2)
    for (const command of ['topic list', 'topic describe orders', 'group list', 'cluster describe']) {
      const { code, stderr } = await run([...command.split(' '), ...config])
      expect({ command, code, stderr }).toMatchObject({ code: 0 })
    }
  },
)

it('migrate copies a topic from an imitation of MSK with IAM', async () => {
  await using source = await createTestCluster({ imitate: 'msk-iam', topics })
  const from = propertiesFile(source)
  await using target = await createTestCluster({ http: true, properties: { 'migration.source.config': from } })
  expect(await run(['migrate', 'start', '--without-acls', '--from', from, ...connectTo(target)])).toMatchObject({
    code: 0,
  })
  expect(await target.records('orders', { count: 1 })).toMatchObject([{ value: 'one' }])
})
