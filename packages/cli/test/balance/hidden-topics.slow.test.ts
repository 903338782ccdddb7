import { rejectHidden, viewCluster } from '@millrace/operations'
import { type Client, createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'

let cluster: TestCluster

function clientOf(username: string): Client {
  const { bootstrap, ca } = cluster
  const sasl = { mechanism: 'PLAIN', username, password: 'p' } as const
  return createClient({ bootstrap, tls: { ca: ca ?? '' }, sasl })
}

beforeAll(async () => {
  cluster = await createTestCluster({
    users: { ada: 'p', bob: 'p' },
    topics: { orders: {}, secrets: {} },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ada',
    },
  })
  await cluster.client.admin.acls.create([
    { principal: 'User:bob', resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'all' },
    { principal: 'User:bob', resourceType: 'topic', resourceName: 'orders', operation: 'all' },
  ])
})

afterAll(() => cluster?.close())

it('a user who cannot see all topics of a broker cannot drain it', async () => {
  await using ada = clientOf('ada')
  await rejectHidden(ada, await viewCluster(ada.admin), 1)
  await using bob = clientOf('bob')
  const view = await viewCluster(bob.admin)
  expect(view.topics.map(({ name }) => name)).not.toContain('secrets')
  // Check a running broker (1) and one that does not respond (9). Run both in parallel, because each takes a few
  // seconds.
  await Promise.all(
    [1, 9].map((id) =>
      expect(rejectHidden(bob, view, id)).rejects.toThrow(/topics that you are not authorized to describe/),
    ),
  )
  await cluster.client.admin.deleteTopics(['secrets'])
  await rejectHidden(bob, view, 1)
})
