import { createClient } from '@millrace/client'

test('uses the cluster that was started for all files', async () => {
  const client = createClient({ bootstrap: process.env.KAFKA_BROKERS.split(',') })
  const topics = await client.admin.listTopics()
  expect(topics.map(({ name }) => name)).toContain('shared')
  await client.close()
})
