import { type Client, createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Page } from '../../src/pages/page.ts'
import { topicAccessPage } from '../../src/pages/topic/access/access-page.ts'
import { messagesPage } from '../../src/pages/topic/messages/messages-page.ts'
import { settingsPage } from '../../src/pages/topic/settings/settings-page.ts'
import { Visitor } from '../../src/visitors/visitor.ts'
import { requestFor, textOf } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

let cluster: TestCluster
let ann: Client

beforeAll(async () => {
  cluster = await createTestCluster({
    nodes: 1,
    topics: { orders: { records: [{ value: 'secret' }] } },
    users: { admin: 'secret', ann: 'pass' },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const rule = { resourceType: 'topic', resourceName: 'ord', patternType: 'prefixed', principal: 'User:ann' } as const
  await cluster.client.admin.acls.create([{ ...rule, operation: 'describe' }])
  const sasl = { mechanism: 'PLAIN', username: 'ann', password: 'pass' } as const
  ann = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca ?? '' }, sasl })
})
afterAll(async () => {
  await ann.close()
  await cluster.close()
})

async function open(page: Page, client = ann): Promise<string> {
  const visitor = new Visitor({ name: 'ann', client, mayChange: true })
  const seen = snapshot({ topics: [topic('orders', { partitions: [] })] })
  return textOf(await page.show(requestFor(seen, { params: { topic: 'orders' }, visitor })))
}

test('a tab names the missing permission, and how to grant it', async () => {
  expect(await open(messagesPage)).toMatch(
    /Messages Partitions .* You may not read the messages of orders\. .* millrace acl add --topic orders --user ann --allow read$/,
  )
  expect(await open(settingsPage)).toContain('--user ann --allow describe-configs')
  expect(await open(topicAccessPage)).toContain('You are not authorized to view ACLs.')
})

test('the ACLs of a topic are listed in words', async () => {
  expect(await open(topicAccessPage, cluster.client)).toMatch(
    /ACLs of orders .* ann describe any topics with prefix ord All other users/,
  )
})
