import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { Console } from '../../src/index.ts'
import { deadLetter } from './letters.ts'
import { consoleOf, formWith, Tab } from './site.ts'

const PAGE = '/dead-letters/orders.dead'

let cluster: TestCluster
let site: Console

beforeAll(async () => {
  cluster = await createTestCluster({
    nodes: 1,
    topics: {
      orders: {},
      'orders.dead': { records: [deadLetter({ value: 'card 4111' }, { message: 'card declined' })] },
    },
    users: { admin: 'pass', reader: 'pass', viewer: 'pass' },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:admin',
    },
  })
  const acl = { resourceType: 'topic', resourceName: 'orders', patternType: 'prefixed' } as const
  await cluster.client.admin.acls.create([
    { ...acl, principal: 'User:reader', operation: 'read' },
    { ...acl, principal: 'User:reader', operation: 'describe-configs' },
    { ...acl, principal: 'User:viewer', operation: 'describe' },
    { ...acl, principal: 'User:reader', operation: 'create' },
    { ...acl, resourceType: 'transactional-id', principal: 'User:reader', operation: 'describe' },
  ])
  const { bootstrap, ca } = cluster
  site = await consoleOf(cluster, {
    kind: 'login',
    logIn: async ({ user, password }) => {
      const sasl = { mechanism: 'PLAIN', username: user, password } as const
      return { user, client: createClient({ bootstrap, tls: { ca: ca ?? '' }, sasl }) }
    },
  })
})
afterAll(async () => {
  await site.close()
  await cluster.close()
})

function tabOf(user: string): Promise<Tab> {
  return new Tab(site).logIn(user, 'pass')
}

test('a user who may not read the topic sees nothing of what another user has read', async () => {
  expect((await (await tabOf('admin')).open(PAGE)).text).toContain('card 4111')
  const { text } = await (await tabOf('viewer')).open(`${PAGE}?open=0:0`)
  expect(text).toContain('millrace acl add --topic orders.dead --user viewer --allow read')
  expect(text).not.toContain('card')
})

test("a user who may only read cannot send back, not even with another user's dry run", async () => {
  const [admin, reader] = await Promise.all([tabOf('admin'), tabOf('reader')])
  const preview = await admin.press(await admin.open(PAGE), 'Dry run for this cause')
  const { action, fields } = formWith(preview, 'Send 1 record back')
  expect((await reader.post(action, fields)).status).toBe(409)
  const own = await reader.press(await reader.open(PAGE), 'Dry run for this cause')
  expect((await reader.press(own, 'Send 1 record back', { 'all-groups': 'on' })).text).toMatch(
    /The run failed .*authoriz/i,
  )
  expect((await admin.open(PAGE)).text).not.toContain('The run failed')
  expect(await cluster.client.admin.partitionOffsets([{ topic: 'orders', partition: 0 }], 'latest')).toEqual([0])
})
