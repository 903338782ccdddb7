import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'

it('a worker can direct dead letters only to a topic that it may write to', async () => {
  const accepting = { configs: { 'errors.deadletterqueue.group.enable': 'true' } }
  await using cluster = await createTestCluster({
    topics: { 'dlq.own': accepting, 'dlq.other': accepting },
    users: { worker: 'secret' },
    acls: [
      { principal: 'User:worker', resourceType: 'group', resourceName: 'jobs', operation: 'alter-configs' },
      { principal: 'User:worker', resourceType: 'topic', resourceName: 'dlq.own', operation: 'write' },
    ],
  })
  const { admin } = cluster.client
  await admin.features.update({ 'share.version': 2 })
  await using worker = createClient(cluster.login('worker').connection)
  const directTo = (topic: string | null) =>
    worker.admin.configs.alter([
      { type: 'group', name: 'jobs', changes: { 'errors.deadletterqueue.topic.name': topic } },
    ])
  await admin.configs.alter([
    { type: 'group', name: 'jobs', changes: { 'errors.deadletterqueue.topic.name': 'dlq.other' } },
  ])
  for (const allowed of ['dlq.other', 'dlq.own', null]) await directTo(allowed)
  for (const topic of ['dlq.other', ' dlq.other', 'dlq.missing'])
    await expect(directTo(topic)).rejects.toThrow('may not direct dead letters')
})
