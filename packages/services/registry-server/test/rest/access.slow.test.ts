import { readHttpCredentials } from '@millrace/base'
import { type Acl, AclTable, ANONYMOUS, Operation, ResourceType, StandardAuthorizer } from '@millrace/security'
import fastify from 'fastify'
import { expect, test } from 'vitest'
import { type RegistryAccess, aclsForSubjects } from '../../src/rest/access.ts'
import { Requests } from '../../src/rest/requests.ts'
import { addRoutes } from '../../src/rest/rest-server.ts'
import { DEFAULT_LIMITS } from '../../src/subjects/limits.ts'
import { RestError } from '../../src/subjects/rest-error.ts'
import { RegistryState } from '../../src/subjects/state.ts'
import { MemoryTopic } from '../../src/topic/memory-log.ts'
import { encodeKey } from '../../src/topic/schema-key.ts'
import { record, TestRegistry } from './registry.ts'

/**
 * A fake cluster whose users log in by name. ACLs are written as `alice WRITE orders`, `deny alice READ orders` or
 * `alice READ orders*`.
 */
class Cluster implements RegistryAccess {
  private readonly acls = new AclTable()
  private readonly authorizer = new StandardAuthorizer(aclsForSubjects(this.acls), {
    superUsers: ['User:admin'],
    allowWithoutAcls: false,
  })

  allow(...acls: readonly string[]): void {
    for (const rule of acls) this.acls.add(aclOf(rule))
  }

  readonly authenticate: RegistryAccess['authenticate'] = async ({ headers, host }) => {
    const login = readHttpCredentials(headers.authorization, atob)
    if (login?.scheme !== 'basic') throw new RestError(401, 401, 'Log in.')
    const caller = { principal: { ...ANONYMOUS, name: login.user }, host }
    return { name: login.user, may: (...asked) => this.authorizer.isAllowed(caller, ...asked) }
  }
}

function aclOf(rule: string): Acl {
  const [permission, text] = rule.startsWith('deny ') ? (['deny', rule.slice(5)] as const) : (['allow', rule] as const)
  const [user = '', operation = '', name = ''] = text.split(' ')
  const isCluster = name === 'kafka-cluster'
  return {
    resourceType: isCluster ? ResourceType.CLUSTER : ResourceType.TOPIC,
    resourceName: name.replace(/(.)\*$/, '$1'),
    pattern: /.\*$/.test(name) ? 'prefixed' : 'literal',
    principal: `User:${user}`,
    host: '*',
    operation: Operation[operation as keyof typeof Operation],
    permission,
  }
}

async function opened(...acls: readonly string[]) {
  const cluster = new Cluster()
  cluster.allow(...acls)
  const registry = await TestRegistry.start(new MemoryTopic(), {}, { access: cluster })
  const as = async (user: string, request: string, body?: unknown): Promise<unknown> => {
    const { status, body: answer } = await registry.send(request, body, { authorization: `Basic ${btoa(`${user}:x`)}` })
    return status < 400 ? answer : `${status} ${(answer as { readonly error_code: number }).error_code}`
  }
  const register = async (subject: string, schema: object, references: readonly object[] = []): Promise<unknown> =>
    as('admin', `POST /subjects/${subject}/versions`, { schema: JSON.stringify(schema), references })
  const refusal = async (user: string, request: string, body?: unknown): Promise<string> => {
    const answer = await registry.send(request, body, { authorization: `Basic ${btoa(`${user}:x`)}` })
    expect(answer).toMatchObject({ status: 403, body: { error_code: 40301 } })
    return (answer.body as { readonly message: string }).message
  }
  return { registry, as, register, refusal, [Symbol.asyncDispose]: () => registry.close() }
}

const DENIED = '403 40301'
const INT = { schema: '"int"' }
const NO_ASSOCIATION = '404 40410'

/** The response that a user without permissions gets from each route. Every route must be listed. */
const WITHOUT_RIGHTS: Readonly<Record<string, readonly [request: string, answer: unknown, body?: object]>> = {
  'GET /': ['GET /', {}],
  'POST /': ['POST /', {}],
  'GET /readyz': ['GET /readyz', { status: 'ready', brokenRecords: [] }],
  'GET /v1/metadata/id': ['GET /v1/metadata/id', expect.objectContaining({ id: '' })],
  'GET /v1/metadata/version': ['GET /v1/metadata/version', expect.objectContaining({ version: '0.0.0' })],
  'GET /v1/metadata/deployment': ['GET /v1/metadata/deployment', { attributes: [] }],
  'GET /contexts': ['GET /contexts', ['.']],
  'DELETE /contexts/:context': ['DELETE /contexts/.test', DENIED],
  'ALL /associations': ['GET /associations', NO_ASSOCIATION],
  'ALL /associations/*': ['GET /associations/a', NO_ASSOCIATION],
  'ALL /associations::batch': ['POST /associations:batch', NO_ASSOCIATION],
  'GET /subjects': ['GET /subjects', []],
  'POST /subjects/:subject': ['POST /subjects/a', DENIED, INT],
  'DELETE /subjects/:subject': ['DELETE /subjects/a', DENIED],
  'GET /subjects/:subject/metadata': ['GET /subjects/a/metadata', DENIED],
  'GET /subjects/:subject/versions': ['GET /subjects/a/versions', DENIED],
  'POST /subjects/:subject/versions': ['POST /subjects/a/versions', DENIED, INT],
  'GET /subjects/:subject/versions/:version': ['GET /subjects/a/versions/1', DENIED],
  'DELETE /subjects/:subject/versions/:version': ['DELETE /subjects/a/versions/1', DENIED],
  'GET /subjects/:subject/versions/:version/schema': ['GET /subjects/a/versions/latest/schema', DENIED],
  'GET /subjects/:subject/versions/:version/referencedby': ['GET /subjects/a/versions/1/referencedby', DENIED],
  'GET /schemas': ['GET /schemas', []],
  'GET /schemas/types': ['GET /schemas/types', ['AVRO', 'JSON', 'PROTOBUF']],
  'GET /schemas/ids/:id': ['GET /schemas/ids/1', DENIED],
  'GET /schemas/ids/:id/schema': ['GET /schemas/ids/1/schema', DENIED],
  'GET /schemas/ids/:id/subjects': ['GET /schemas/ids/1/subjects', DENIED],
  'GET /schemas/ids/:id/versions': ['GET /schemas/ids/1/versions', DENIED],
  'GET /schemas/guids/:guid': ['GET /schemas/guids/GUID', DENIED],
  'GET /schemas/guids/:guid/ids': ['GET /schemas/guids/GUID/ids', DENIED],
  'POST /compatibility/subjects/:subject/versions': ['POST /compatibility/subjects/a/versions', DENIED, INT],
  'POST /compatibility/subjects/:subject/versions/:version': ['POST /compatibility/subjects/a/versions/1', DENIED, INT],
  'GET /config': ['GET /config', { compatibilityLevel: 'BACKWARD' }],
  'PUT /config': ['PUT /config', DENIED, { compatibility: 'FULL' }],
  'DELETE /config': ['DELETE /config', DENIED],
  'GET /config/:subject': ['GET /config/a', DENIED],
  'PUT /config/:subject': ['PUT /config/a', DENIED, { compatibility: 'FULL' }],
  'DELETE /config/:subject': ['DELETE /config/a', DENIED],
  'GET /mode': ['GET /mode', { mode: 'READWRITE' }],
  'PUT /mode': ['PUT /mode', DENIED, { mode: 'READONLY' }],
  'DELETE /mode': ['DELETE /mode', DENIED],
  'GET /mode/:subject': ['GET /mode/a', DENIED],
  'PUT /mode/:subject': ['PUT /mode/a', DENIED, { mode: 'READONLY' }],
  'DELETE /mode/:subject': ['DELETE /mode/a', DENIED],
}

test('every route decides what somebody without rights may see and change', async () => {
  const server = fastify()
  const routes: string[] = []
  server.addHook('onRoute', ({ method, url }) => {
    if (method !== 'HEAD') routes.push(`${Array.isArray(method) ? 'ALL' : method} ${url}`)
  })
  const state = new RegistryState(() => undefined)
  const log = await new MemoryTopic().open(state.apply, state.markBroken)
  addRoutes(server, new Requests(state, log, DEFAULT_LIMITS), { clusterId: '', version: '', isOpen: false })
  expect(routes.toSorted()).toStrictEqual(Object.keys(WITHOUT_RIGHTS).toSorted())

  await using cluster = await opened()
  await cluster.register('a', record('A', 'x'))
  const { guid } = (await cluster.as('admin', 'GET /schemas/ids/1')) as { readonly guid: string }
  for (const [request, answer, body] of Object.values(WITHOUT_RIGHTS))
    expect([request, await cluster.as('nobody', request.replace('GUID', guid), body)]).toStrictEqual([request, answer])
  expect(await cluster.as('admin', 'GET /subjects/a/versions')).toStrictEqual([1])
})

test('an unauthenticated client can reach only the probes', async () => {
  await using cluster = await opened()
  const { registry } = cluster
  for (const request of ['GET /', 'GET /subjects', 'POST /subjects/a/versions', 'GET /unknown', 'DELETE /config'])
    expect(await registry.call(request, request.startsWith('POST') ? INT : undefined)).toBe('401 401')
  expect(await registry.call('GET /readyz')).toMatchObject({ status: 'ready' })
  const { headers } = await fetch(`${registry.url}/subjects`)
  expect(headers.get('www-authenticate')).toMatch(/^Basic /)
})

test.each([
  'HEAD /subjects/a/versions/1',
  'OPTIONS /subjects/a/versions/1',
  'GET /contexts/.test/subjects/a/versions/1',
  'HEAD /contexts/.test/schemas',
  'GET /%73ubjects/%61/versions/1',
  'GET //subjects/a/versions/1',
  'GET /readyz/../subjects/a/versions/1',
  'GET /readyz%2f..%2fsubjects',
])('%s needs a login, too', async (request) => {
  await using cluster = await opened()
  expect(await cluster.registry.send(request)).toMatchObject({ status: 401 })
})

test("a topic's writers may register its schemas, and its readers may fetch them", async () => {
  await using cluster = await opened('alice WRITE orders', 'bob READ orders')
  const { as } = cluster
  await cluster.register('payments-value', record('P', 'x'))
  expect(await as('bob', 'POST /subjects/orders-value/versions', INT)).toBe(DENIED)
  expect(await as('alice', 'POST /subjects/orders-value/versions', INT)).toMatchObject({ id: 2 })
  expect(await as('alice', 'POST /subjects/:.test:orders-key/versions', INT)).toMatchObject({ id: 1 })
  expect(await as('alice', 'POST /subjects/payments-value/versions', INT)).toBe(DENIED)
  expect(await as('bob', 'GET /subjects')).toStrictEqual([':.test:orders-key', 'orders-value'])
  expect(await as('bob', 'GET /schemas')).toMatchObject([{ subject: 'orders-value' }])
  expect(await as('bob', 'GET /schemas/ids/2')).toMatchObject({ subject: 'orders-value' })
  expect(await as('bob', 'GET /schemas/ids/1')).toBe(DENIED)
  expect(await as('bob', 'GET /schemas/ids/9')).toBe('404 40403')
  expect(await as('bob', 'DELETE /subjects/orders-value')).toBe(DENIED)
})

test('rules for the name of a subject add to those for its topic, and both can deny', async () => {
  await using cluster = await opened('ci WRITE orders-value', 'carol READ *', 'deny carol DESCRIBE orders')
  const { as } = cluster
  expect(await as('ci', 'POST /subjects/orders-value/versions', INT)).toMatchObject({ id: 1 })
  expect(await as('ci', 'POST /subjects/orders-key/versions', INT)).toBe(DENIED)
  expect(await as('admin', 'POST /subjects/payments-value/versions', INT)).toMatchObject({ id: 1 })
  expect(await as('carol', 'GET /subjects/orders-value/versions')).toBe(DENIED)
  expect(await as('carol', 'GET /subjects')).toStrictEqual(['payments-value'])
})

test('a schema that several subjects have is shown with those that the user may see', async () => {
  await using cluster = await opened('bob READ orders')
  for (const subject of ['a-value', 'orders-value', 'z-value']) await cluster.register(subject, record('A', 'x'))
  const { as } = cluster
  expect(await as('bob', 'GET /schemas/ids/1')).toMatchObject({ subject: 'orders-value', version: 1 })
  expect(await as('bob', 'GET /schemas/ids/1?subject=a-value')).toMatchObject({ subject: 'orders-value' })
  expect(await as('bob', 'GET /schemas/ids/1/subjects')).toStrictEqual(['orders-value'])
  expect(await as('bob', 'GET /schemas/ids/1/versions')).toStrictEqual([{ subject: 'orders-value', version: 1 }])
})

test('the right to read a schema includes the versions that it refers to', async () => {
  await using cluster = await opened('bob READ orders', 'bob WRITE mine')
  const { as } = cluster
  const order = { type: 'record', name: 'O', fields: [{ name: 'm', type: 'M' }] }
  const references = [{ name: 'M', subject: 'money', version: 1 }]
  await cluster.register('money', record('M', 'x'))
  const own = { schema: JSON.stringify(order), references }
  expect(await as('bob', 'POST /subjects/mine/versions', own)).toBe(DENIED)
  expect(await as('bob', 'GET /subjects/money/versions/1')).toBe(DENIED)
  await cluster.register('orders-value', order, references)
  await cluster.register('money', record('M', 'x', 'y'))
  expect(await as('bob', 'GET /subjects/money/versions/1')).toMatchObject({ id: 1 })
  expect(await as('bob', 'GET /schemas/ids/1')).toMatchObject({ subject: 'money' })
  expect(await as('bob', 'POST /subjects/orders-value', own)).toMatchObject({ id: 2 })
  for (const version of ['2', 'latest']) expect(await as('bob', `GET /subjects/money/versions/${version}`)).toBe(DENIED)
  expect(await as('bob', 'GET /subjects/money/versions')).toBe(DENIED)
  expect(await as('bob', 'GET /subjects')).toStrictEqual(['orders-value'])
})

test('a deleted schema still shows what it refers to when that is deleted after it', async () => {
  await using cluster = await opened('bob READ orders')
  const { as } = cluster
  const order = { type: 'record', name: 'O', fields: [{ name: 'm', type: 'M' }] }
  await cluster.register('money', record('M', 'x'))
  await cluster.register('orders-value', order, [{ name: 'M', subject: 'money', version: 1 }])
  for (const path of ['orders-value/versions/1', 'money/versions/1', 'money/versions/1?permanent=true']) {
    expect(await as('admin', `DELETE /subjects/${path}`)).toBe(1)
    expect(await as('bob', 'GET /subjects/money/versions/1?deleted=true')).toMatchObject({ id: 1 })
  }
})

test('a deleted schema does not show a later version that has taken the place of its reference', async () => {
  await using cluster = await opened('bob READ orders')
  const references = [{ name: 'M', subject: 'money', version: 1 }]
  for (const value of [
    { subject: 'orders-value', version: 1, id: 2, references, schema: '"M"', deleted: true },
    { subject: 'money', version: 1, id: 3, schema: '"int"', deleted: false },
  ]) {
    const key = encodeKey({ keytype: 'SCHEMA', subject: value.subject, version: 1, magic: 1 })
    cluster.registry.topic.append(key, JSON.stringify(value))
  }
  expect(await cluster.as('admin', 'DELETE /subjects/money/versions/1')).toBe(1)
  expect(await cluster.as('bob', 'GET /subjects/money/versions/1?deleted=true')).toBe(DENIED)
})

test('an alias gives no right to the subject behind it', async () => {
  await using cluster = await opened('eve READ a', 'eve WRITE a', 'eve ALTER_CONFIGS a')
  const { as } = cluster
  await cluster.register('secret', record('S', 'x'))
  expect(await as('eve', 'PUT /config/a', { alias: 'secret' })).toStrictEqual({ alias: 'secret' })
  for (const request of ['GET /subjects/a/versions/latest', 'GET /subjects/a/versions', 'GET /subjects/a/metadata'])
    expect(await as('eve', request)).toBe(DENIED)
  for (const path of ['/subjects/a', '/subjects/a/versions', '/compatibility/subjects/a/versions'])
    expect(await as('eve', `POST ${path}`, INT)).toBe(DENIED)
})

test('subject settings need ACLs on the topic, and global settings on the cluster', async () => {
  await using cluster = await opened('alice ALTER_CONFIGS orders', 'ops ALTER_CONFIGS kafka-cluster')
  const { as } = cluster
  const level = { compatibility: 'FULL' }
  expect(await as('alice', 'PUT /config/orders-value', level)).toStrictEqual(level)
  expect(await as('alice', 'GET /config/orders-value')).toStrictEqual({ compatibilityLevel: 'FULL' })
  for (const scope of ['', '/:.test:', '/:.__GLOBAL:']) {
    expect(await as('alice', `PUT /config${scope}`, level)).toBe(DENIED)
    expect(await as('ops', `PUT /config${scope}`, level)).toStrictEqual(level)
    expect(await as('alice', `GET /config${scope}`)).toStrictEqual({ compatibilityLevel: 'FULL' })
  }
  expect(await as('ops', 'PUT /config/orders-value', level)).toBe(DENIED)
})

test.each([
  ['GET /subjects/:.test:orders-value/versions', 'describe the topic orders', '--topic orders --allow describe'],
  ['POST /subjects/orders-key/versions', 'write to the topic orders', '--topic orders --allow write'],
  ['DELETE /subjects/a%20b', 'delete the topic a b', "--topic 'a b' --allow delete"],
  ['GET /mode/orders-value', 'the topic orders', '--topic orders --allow describe-configs'],
  ['DELETE /config', 'the cluster', '--cluster --allow alter-configs'],
  ['GET /schemas/ids/1?subject=orders-value', 'describe the topic orders', '--topic orders --allow describe'],
  ['GET /schemas/ids/1', 'schema show --id 1', '--topic TOPIC --allow describe'],
])('the refusal of %s names the user, the operation, the resource and the command', async (request, action, acl) => {
  await using cluster = await opened()
  await cluster.register('secret-value', record('S', 'x'))
  const message = await cluster.refusal('bob', request, request.startsWith('POST') ? INT : undefined)
  expect(message).toMatch(/^User:bob is not authorized to /)
  expect(message).toContain(action)
  expect(message.split('. Grant it with: ')[1]).toBe(`millrace acl add --user bob ${acl}`)
  expect(message).not.toContain('secret')
})

test('a refusal is the same for a missing subject, an existing one and an alias', async () => {
  await using cluster = await opened('eve READ a')
  const restErrors = (user: string) =>
    Promise.all(['versions', 'versions/1'].map((path) => cluster.refusal(user, `GET /subjects/a/${path}`)))
  const whileMissing = await restErrors('bob')
  await cluster.register('a', record('A', 'x'))
  expect(await restErrors('bob')).toStrictEqual(whileMissing)
  await cluster.as('admin', 'PUT /config/a', { alias: 'secret' })
  expect(await restErrors('bob')).toStrictEqual(whileMissing)
  for (const message of await restErrors('eve')) expect(message).toContain('--user eve --topic secret --allow describe')
})
