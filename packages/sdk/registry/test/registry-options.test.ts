import { inspect } from 'node:util'
import { isAuthorizationError } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import { expect, test } from 'vitest'
import { registryOptions, schemaRegistry, type SchemaRegistryOptions } from '../src/index.ts'
import { registryServers } from '../src/registry-access.ts'
import { FakeRegistry, Refusal } from './fake-registry.ts'

const basic = (credentials: string): string => `Basic ${Buffer.from(credentials).toString('base64')}`
const CLUSTER = {
  'security.protocol': 'SASL_SSL',
  'sasl.mechanism': 'SCRAM-SHA-512',
  'sasl.jaas.config': 'ScramLoginModule required username="ann" password="secret";',
}
const SOURCE = 'basic.auth.credentials.source'
const URL = 'https://registry.invalid'

test.each([
  [{}, basic('ann:secret')],
  [{ [SOURCE]: 'SASL_INHERIT' }, basic('ann:secret')],
  [{ [SOURCE]: 'URL' }, undefined],
  [{ 'basic.auth.user.info': 'bob:a:b' }, basic('bob:a:b')],
  [{ [SOURCE]: 'USER_INFO', 'schema.registry.basic.auth.user.info': 'bob:p' }, basic('bob:p')],
  [{ 'bearer.auth.token': 't' }, 'Bearer t'],
])('a properties file with SASL and %j sends %s', async (own, header) => {
  await using server = await FakeRegistry.start()
  await schemaRegistry(
    await registryOptions({ ...CLUSTER, ...own, 'schema.registry.url': server.url }),
  ).admin.subjects()
  expect(server.authorizations).toEqual([header])
})

test.each([
  [{ 'schema.registry.url': '' }, 'schema.registry.url is missing'],
  [{ 'basic.auth.userinfo': 'bob:p' }, 'Did you mean basic.auth.user.info?'],
  [{ 'bearer.auth.client.id': 'bob' }, 'is not supported'],
  [{ [SOURCE]: 'USER_INFO' }, 'basic.auth.user.info is missing'],
  [{ [SOURCE]: 'URL', 'basic.auth.user.info': 'bob:p' }, 'select different credentials'],
  [{ [SOURCE]: 'SASL_INHERIT' }, 'no SASL settings'],
  [{ 'schema.registry.ssl.truststore.certificates': 'none' }, 'schema.registry.ssl.truststore.certificates has no'],
])('the settings %j are an error: %s', async (own, problem) => {
  const error = await registryOptions({ 'schema.registry.url': URL, ...own }).catch((thrown: unknown) => thrown)
  const { message, fix } = error as { readonly message: string; readonly fix: string }
  expect(`${message} ${fix}`).toContain(problem)
})

const sasl = { mechanism: 'PLAIN', username: 'ann', password: 'secret' } as const

test.each([
  [{ url: 'http://registry.invalid', tls: {} }, 'begins with http://'],
  [{ url: 'http://registry.invalid', connection: { sasl } }, 'without encryption'],
  [{ url: 'https://bob:p@registry.invalid', auth: { token: 't' } }, 'credentials in auth and in the URL'],
  [{ url: URL, auth: { username: 'bob', token: 't' } }, 'auth must be'],
  [{ url: URL, sasl }, 'sasl is not supported'],
  [{ url: URL, connection: { ssl: true } }, 'connection.ssl is not supported'],
])('the options %j are an error: %s', (options, problem) => {
  expect(() => schemaRegistry(options as SchemaRegistryOptions)).toThrow(problem)
})

test('the registry is verified with the CA of the cluster, under its own name, unless it has TLS settings of its own', async () => {
  await using cluster = await createTestCluster({ users: {} })
  const file = { ...cluster.clientProperties, 'schema.registry.url': URL }
  const ca = expect.stringContaining('BEGIN CERTIFICATE')
  expect(registryServers(await registryOptions(file))[0]?.tls).toEqual({ ca, allowPartialTrustChain: true })
  const own = await registryOptions({ ...file, 'schema.registry.ssl.enabled.protocols': 'TLSv1.3' })
  expect(registryServers(own)[0]?.tls).toEqual({ minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3' })
  const connection = { tls: { ca: cluster.ca ?? '', servername: 'broker' } }
  expect(registryServers({ url: URL, connection })[0]?.tls).toEqual({ ca })
})

test('a password function is called for each request', async () => {
  await using server = await FakeRegistry.start()
  const passwords = ['old', 'new']
  const { admin } = schemaRegistry({
    url: server.url,
    connection: { sasl: { ...sasl, password: () => passwords.shift() ?? '' } },
  })
  await admin.subjects()
  await admin.subjects()
  expect(server.authorizations).toEqual([basic('ann:old'), basic('ann:new')])
})

test.each([401, 403])(
  'a %i is an authorization error with the message of the registry, and is not retried',
  async (status) => {
    await using server = await FakeRegistry.start()
    server.failures.push(new Refusal(status, status, 'Grant it with: a command'))
    const error = await schemaRegistry({ url: server.url })
      .admin.subjects()
      .catch((thrown: unknown) => thrown)
    expect(isAuthorizationError(error)).toBe(true)
    expect((error as Error).message).toMatch(/Grant it with: a command$/)
    expect(server.requests).toHaveLength(1)
  },
)

const failing = (error: Error) => (): Promise<string> => Promise.reject(error)

test.each([
  ['throws', failing(new Error('the vault is down')), false],
  ['is rejected for good', failing(Object.assign(new Error('invalid client'), { retriable: false })), true],
  ['returns no string', () => undefined as never, true],
  ['returns what no header can hold', () => 'hunter2\nhunter2', true],
])('a token function that %s is not the fault of a record', async (_, token, isDenial) => {
  await using server = await FakeRegistry.start()
  const error = await schemaRegistry({ url: server.url, auth: { token }, retries: 0 })
    .admin.subjects()
    .catch((thrown: unknown) => thrown)
  expect(error).toMatchObject({ retriable: true, message: expect.stringContaining('auth.token') })
  expect(isAuthorizationError(error)).toBe(isDenial)
  expect(inspect(error)).not.toContain('hunter2')
  expect(server.requests).toEqual([])
})
