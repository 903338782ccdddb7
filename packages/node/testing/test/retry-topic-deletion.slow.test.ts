import { createClient, retryTopic } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'
import { expect, test } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { QUICK_COORDINATORS } from './quick-groups.ts'

const GROUP = 'mail senders'

async function createGroups({ client: { admin } }: TestCluster): Promise<void> {
  await admin.createTopics([{ name: 'mail' }, { name: retryTopic(GROUP) }])
  for (const group of [GROUP, 'plain'])
    await admin.groups.alterOffsets(group, [{ topic: 'mail', partition: 0, offset: 0 }])
}

test.each([false, true])(
  "another vendor's client deletes a group with its retry topic (bucket: %s)",
  async (bucket) => {
    await using cluster = await createTestCluster({ nodes: 1, properties: QUICK_COORDINATORS, tieredStorage: bucket })
    await createGroups(cluster)
    const admin = new Kafka({ brokers: [...cluster.connection.bootstrap], logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    try {
      await admin.deleteGroups(['plain'])
      await cluster.client.admin.describeTopic(retryTopic(GROUP))
      await admin.deleteGroups([GROUP])
      await expect(cluster.client.admin.describeTopic(retryTopic(GROUP))).rejects.toMatchObject({
        codeName: 'UNKNOWN_TOPIC_OR_PARTITION',
      })
    } finally {
      await admin.disconnect()
    }
  },
)

test('a group stays if the caller may not delete its retry topic, and the error names the grant', async () => {
  const acls = [GROUP, 'plain'].map(
    (resourceName) => ({ principal: 'User:app', resourceType: 'group', resourceName, operation: 'delete' }) as const,
  )
  const users = { app: 'secret' }
  await using cluster = await createTestCluster({ nodes: 1, properties: QUICK_COORDINATORS, users, acls })
  await createGroups(cluster)
  await using app = createClient(cluster.login('app').connection)
  await app.admin.groups.delete('plain')
  await expect(app.admin.groups.delete(GROUP)).rejects.toMatchObject({
    missing: [{ resourceType: 'topic', resourceName: retryTopic(GROUP), operation: 'delete' }],
  })
  expect((await cluster.client.admin.groups.list()).map(({ groupId }) => groupId)).toEqual([GROUP])
})
