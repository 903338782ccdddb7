import { type Client, createClient } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Console, startConsole } from '../../src/index.ts'
import { group, snapshot, topic, view } from '../snapshot.ts'

let cluster: TestCluster
let console: Console
let cookie = ''

function clientOf(username: string, password: string): Client {
  const { bootstrap, ca } = cluster
  return createClient({ bootstrap, tls: { ca: ca ?? '' }, sasl: { mechanism: 'PLAIN', username, password } })
}

/** The user `search` may read the groups whose names start with `search`. */
beforeAll(async () => {
  cluster = await createTestCluster({
    users: { ada: 'a', search: 's' },
    topics: { orders: { records: [{ value: 'one' }, { value: 'two' }] } },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ada',
    },
  })
  const { admin } = cluster.client
  const own = { principal: 'User:search', patternType: 'prefixed' } as const
  await admin.acls.create([
    { ...own, resourceType: 'group', resourceName: 'search-', operation: 'read' },
    { ...own, resourceType: 'topic', resourceName: 'orders', operation: 'read' },
  ])
  for (const name of ['search-index', 'billing'])
    await admin.groups.alterOffsets(name, [{ topic: 'orders', partition: 0, offset: 2 }])
  const groups = [group('search-index', { members: 0 }), group('billing', { members: 0 })]
  console = await startConsole({
    cluster: {
      client: clientOf('ada', 'a'),
      nodes: null,
      authenticator: {
        kind: 'login',
        logIn: async ({ user, password }) => ({ user, client: clientOf(user, password) }),
      },
    },
    watch: { ...view(snapshot({ groups, topics: [topic('orders')] })), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  const body = new URLSearchParams({ user: 'search', password: 's' })
  const answer = await fetch(`${console.url}/login`, { method: 'POST', body, redirect: 'manual' })
  cookie = answer.headers.get('set-cookie')?.split(';')[0] ?? ''
})

afterAll(async () => {
  await console.close()
  await cluster.close()
})

async function request(
  path: string,
  form?: Readonly<Record<string, string>>,
): Promise<{ status: number; body: unknown }> {
  const headers = { accept: 'application/json', cookie }
  const change = form === undefined ? {} : { method: 'POST', body: new URLSearchParams(form) }
  const answer = await fetch(`${console.url}${path}`, { headers, ...change })
  return { status: answer.status, body: await answer.json() }
}

const offsetOf = async (name: string): Promise<number | undefined> =>
  (await cluster.client.admin.groups.offsets(name))[0]?.offset

it('shows and moves only the groups on which people have permissions', async () => {
  expect(await request('/groups')).toMatchObject({ body: { total: 1, groups: [{ name: 'search-index' }] } })
  expect(await request('/groups/search-index?rewind=start')).toMatchObject({
    body: { rewind: [{ from: 2, to: 0, again: 2 }] },
  })
  expect(await request('/groups/search-index/offsets', { plan: 'orders:0:2:0' })).toMatchObject({ status: 200 })
  expect(await offsetOf('search-index')).toBe(0)
})

it('refuses others, and says who can help', async () => {
  const refusal = { status: 403, body: { error: expect.stringContaining('billing') as string } }
  expect(await request('/groups/billing')).toMatchObject(refusal)
  expect(await request('/groups/billing/offsets', { plan: 'orders:0:2:0' })).toMatchObject(refusal)
  expect(await request('/groups/billing/delete', { offsets: '1' })).toMatchObject(refusal)
  expect(await offsetOf('billing')).toBe(2)
})

it('does not delete a group for people who may only read it', async () => {
  expect(await request('/groups/search-index/delete', { offsets: '1' })).toMatchObject({ status: 403 })
  expect(await offsetOf('search-index')).toBe(0)
})
