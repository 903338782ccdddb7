import { ErrorCode } from '@millrace/base'
import { createCa } from '@millrace/certificates'
import { FetchApi, ProduceApi } from '@millrace/protocol'
import { expect, test } from 'vitest'
import {
  AuthorizationError,
  BatchError,
  createClient,
  findAuthorizationError,
  isAuthorizationError,
} from '../../src/index.ts'
import { grantCommand } from '../../src/internal.ts'
import { clientConfig } from '../../src/security/client-config.ts'
import { principal } from '../../src/security/principal.ts'
import { createAuthenticator } from '../../src/security/sasl.ts'
import { tlsConnector } from '../../src/security/tls.ts'
import { FakeCluster } from '../fake-cluster.ts'

const DENIED = ErrorCode.TOPIC_AUTHORIZATION_FAILED
const READ = { resourceType: 'topic', resourceName: 'orders', operation: 'read' } as const
const denial = new AuthorizationError('fetch', { ...READ, principal: 'User:billing', resourceNames: ['orders'] })

test('the error is a KafkaError that names the principal, the permission and the command', () => {
  expect(denial).toMatchObject({
    name: 'KafkaError',
    code: DENIED,
    retriable: false,
    principal: 'User:billing',
    missing: [READ],
  })
  expect(denial.message).toBe(
    'fetch: User:billing is not authorized to read the topic orders. Grant it with: millrace acl add --user billing --topic orders --allow read',
  )
})

test.each([
  ['User:CN=a b,O=x', "--user 'CN=a b,O=x'"],
  ["User:o'neil; true", String.raw`--user 'o'\''neil; true'`],
  ['User:urn:billing', '--user User:urn:billing'],
  ['User:-x', '--user=-x'],
  [null, '--user USER'],
])('the command for %s has %s', (user, option) => {
  expect(grantCommand(user, READ)).toBe(`millrace acl add ${option} --topic orders --allow read`)
})

test('a denial is found behind causes and among the items of a batch, and a cycle of causes ends', () => {
  const batch = new BatchError('records', [new Error('first'), 7, new Error('wrapped', { cause: denial })])
  expect(findAuthorizationError(new Error('outer', { cause: batch }))).toBe(denial)
  const cycle = new Error('cycle')
  cycle.cause = cycle
  expect([cycle, null, 'text'].map(isAuthorizationError)).toEqual([false, false, false])
})

test('the principal is the SASL user, the subject of the token or of the certificate, or ANONYMOUS', async () => {
  const { certificate: cert, key } = createCa({ name: 'billing service' })
  const tls = tlsConnector({ cert, key })
  const withToken = async (token: string): Promise<string | null> => {
    const authenticator = createAuthenticator({ mechanism: 'OAUTHBEARER', token: () => token })
    await authenticator.begin({ host: 'broker', port: 9092 }).next()
    return principal({ authenticator, tls })
  }
  const authenticator = createAuthenticator({ mechanism: 'PLAIN', username: 'ann', password: 'p' })
  expect(principal({ authenticator, tls })).toBe('User:ann')
  expect(await withToken(`e30.${Buffer.from('{"sub":"bob"}').toString('base64url')}.`)).toBe('User:bob')
  expect(await withToken('opaque')).toBeNull()
  expect(principal({ authenticator: null, tls })).toBe('User:CN=billing service')
  expect(principal({ authenticator: null, tls: tlsConnector({}) })).toBe('User:ANONYMOUS')
})

test('the principal of a token is in the claim that the properties name', async () => {
  const { sasl } = await clientConfig({
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.token.endpoint.url': 'file:///token',
    'sasl.oauthbearer.sub.claim.name': 'azp',
  })
  const token = (): string => `e30.${Buffer.from('{"sub":"5f0c","azp":"desk"}').toString('base64url')}.`
  const authenticator = createAuthenticator({ ...sasl, mechanism: 'OAUTHBEARER', token })
  await authenticator.begin({ host: 'broker', port: 9092 }).next()
  expect(principal({ authenticator, tls: null })).toBe('User:desk')
})

test.each([{ tsl: true }, { username: 'ann' }, { ca: 'pem' }, { tls: { caFile: 'ca.pem' } }])(
  'the option %j is an error',
  (option) => {
    expect(() => createClient({ bootstrap: ['127.0.0.1:9092'], ...(option as object) })).toThrow('is not supported')
  },
)

test('a consumer whose leader is gone stops when it may no longer look for the new one', async () => {
  await using cluster = await FakeCluster.with('orders')
  cluster.script(
    FetchApi,
    () => {
      cluster.alterTopics(() => ({ errorCode: DENIED, partitions: [] }), Infinity)
      return 'close'
    },
    Infinity,
  )
  const records = cluster.client().consumer({ assign: [{ topic: 'orders' }] })
  await expect(records[Symbol.asyncIterator]().next()).rejects.toMatchObject({ missing: [READ] })
})

test('a producer stops too when its leader lookup is denied, and resumes once it is allowed', async () => {
  await using cluster = await FakeCluster.with('orders')
  cluster.script(
    ProduceApi,
    () => {
      cluster.alterTopics(() => ({ errorCode: DENIED, partitions: [] }), Infinity)
      return 'close'
    },
    Infinity,
  )
  const producer = cluster.client().producer({ lingerMs: 0 })
  await expect(producer.send({ topic: 'orders', value: 'a' })).rejects.toMatchObject({
    missing: [{ ...READ, operation: 'write' }],
  })
  cluster.forgetScripts()
  await producer.send({ topic: 'orders', value: 'b' })
  expect(cluster.values('orders')).toEqual(['b'])
})
