import { type Client, createClient } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { type Console, startConsole } from '../src/index.ts'
import { broker, snapshot, topic, view } from './snapshot.ts'

let cluster: TestCluster
let console: Console
const cookies = new Map<string, string>()

function clientOf(username: string, password: string): Client {
  const { bootstrap, ca } = cluster
  return createClient({ bootstrap, tls: { ca: ca ?? '' }, sasl: { mechanism: 'PLAIN', username, password } })
}

/** `ada` may do everything, `bob` may only read a topic, and `eve` only describe the cluster. */
beforeAll(async () => {
  cluster = await createTestCluster({
    users: { ada: 'a', bob: 'b', eve: 'e' },
    topics: { orders: {} },
    properties: {
      'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
      'super.users': 'User:ada',
    },
  })
  await cluster.client.admin.acls.create([
    { principal: 'User:bob', resourceType: 'topic', resourceName: 'orders', operation: 'read' },
    { principal: 'User:eve', resourceType: 'cluster', resourceName: 'kafka-cluster', operation: 'describe' },
  ])
  const seen = snapshot({ brokers: [broker(1)], topics: [topic('orders'), topic('secrets')] })
  console = await startConsole({
    cluster: {
      client: clientOf('ada', 'a'),
      nodes: null,
      authenticator: {
        kind: 'login',
        logIn: async ({ user, password }) => ({ user, client: clientOf(user, password) }),
      },
    },
    watch: { ...view(seen), start: () => undefined, stop: () => undefined },
    log: new MemoryLogger(),
    host: '127.0.0.1',
    port: 0,
  })
  for (const [user, password] of [
    ['ada', 'a'],
    ['bob', 'b'],
    ['eve', 'e'],
  ] as const) {
    const body = new URLSearchParams({ user, password })
    const answer = await fetch(`${console.url}/login`, { method: 'POST', body, redirect: 'manual' })
    cookies.set(user, answer.headers.get('set-cookie')?.split(';')[0] ?? '')
  }
})

afterAll(async () => {
  await console.close()
  await cluster.close()
})

type User = 'ada' | 'bob' | 'eve'

interface Answer {
  readonly status: number
  readonly body: unknown
}

async function request(user: User, path: string, form?: Readonly<Record<string, string>>): Promise<Answer> {
  const headers = { accept: 'application/json', cookie: cookies.get(user) ?? '' }
  const change = form === undefined ? {} : { method: 'POST', body: new URLSearchParams(form) }
  const answer = await fetch(`${console.url}${path}`, { headers, ...change })
  return { status: answer.status, body: await answer.json() }
}

const RULE = {
  principal: 'User:bob',
  permission: 'allow',
  operations: ['read', 'write'],
  resourceType: 'topic',
  resourceName: 'secrets',
  patternType: 'literal',
  host: '*',
}
const rules = (): Promise<readonly unknown[]> => cluster.client.admin.acls.list({ resourceName: 'secrets' })

it('adds and removes ACLs for an authorized user', async () => {
  const unmatchable = await request('ada', '/access/add', { rule: JSON.stringify({ ...RULE, host: 'build.example' }) })
  expect(JSON.stringify(unmatchable)).toContain('matches no client')
  expect(await request('ada', '/access/add', { rule: JSON.stringify(RULE) })).toEqual({
    status: 200,
    body: { message: 'The ACL was added: bob may read and write topic secrets.' },
  })
  expect(await rules()).toHaveLength(2)
  expect(await request('ada', '/access?user=bob&on=secrets')).toMatchObject({ body: { rules: [{}, {}] } })
  expect(await request('ada', '/access/remove', { rule: JSON.stringify(RULE) })).toMatchObject({ status: 200 })
  expect(await rules()).toHaveLength(0)
  expect(await request('ada', '/access/remove', { rule: JSON.stringify(RULE) })).toMatchObject({ status: 409 })
})

it('does not let people give themselves permissions or more traffic', async () => {
  expect(await request('bob', '/access/add', { rule: JSON.stringify(RULE) })).toMatchObject({ status: 403 })
  const quota = { entity: '{"user":"bob"}', seen: '{}', difference: '{"producer_byte_rate":1}' }
  expect(await request('bob', '/clients/quota', quota)).toMatchObject({ status: 403 })
  expect(await rules()).toHaveLength(0)
  expect(await cluster.client.admin.quotas.list()).toHaveLength(0)
})

it.each(['/brokers', '/brokers/1', '/clients'])(
  'denies %s to users who may not describe the cluster, and explains how to get access',
  async (path) => {
    expect(await request('bob', path)).toMatchObject({
      status: 403,
      body: {
        error: 'bob may not view the cluster: this requires the describe permission on it.',
        fix: expect.stringContaining('millrace acl add --cluster --user bob --allow describe') as string,
      },
    })
  },
)

it.each(['/', '/brokers', '/brokers/1', '/clients', '/changes', '/access'])(
  'shows %s to users who may only describe the cluster',
  async (path) => {
    expect(await request('eve', path)).toMatchObject({ status: 200 })
  },
)

it('says why quotas are missing', async () => {
  expect(await request('eve', '/clients?change=quota')).toMatchObject({
    body: {
      quotas: {
        why: expect.stringContaining('acl add --user eve --cluster --allow describe,describe-configs') as string,
      },
    },
  })
})

it('shows an overview of what people may see, and why the ACLs are missing', async () => {
  const { body } = await request('bob', '/')
  expect(body).toMatchObject({ brokers: [], traffic: 'unknown' })
  expect(JSON.stringify(body)).not.toContain('secrets')
  expect(await request('bob', '/access')).toMatchObject({
    status: 200,
    body: { rules: { why: expect.stringMatching(/^You are not authorized to view this/) as string } },
  })
})

it('sets a quota, and rejects a form that is based on an outdated quota', async () => {
  const quota = { entity: '{"user":"bob"}', seen: '{}', difference: '{"producer_byte_rate":1000000}' }
  expect(await request('ada', '/clients/quota', quota)).toMatchObject({
    body: { message: 'user bob: produce rate 1 MB/s.' },
  })
  expect(await request('ada', '/clients/quota', quota)).toMatchObject({
    status: 409,
    body: { error: 'This quota was changed concurrently: user bob produce rate 1 MB/s.' },
  })
})
