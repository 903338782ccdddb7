import { ErrorCode } from '@millrace/base'
import { type Acl, aclsFor, type Client, KafkaError } from '@millrace/client'
import { MemoryLogger } from '@millrace/runtime'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { hasPermission } from '../../src/rest/access.ts'
import { ClusterAuthorizer } from '../../src/rest/cluster-authorizer.ts'

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }))
afterEach(() => void vi.useRealTimers())

const ACLS = aclsFor({ user: 'ada', kind: 'producer', topics: ['orders'] })
const DISABLED = new KafkaError(ErrorCode.SECURITY_DISABLED, 'ACLs')
const AUTHORIZER = { 'authorizer.class.name': 'StandardAuthorizer' }

/** The responses of a fake cluster with two brokers. */
interface Responses {
  acls: readonly Acl[] | Error
  brokers: readonly (Readonly<Record<string, string>> | Error)[]
}

/** Returns a function that says whether a user may register a schema for `orders`. */
function authorizerOver(responses: Responses): (user: string) => Promise<boolean> {
  const respond = async <T>(response: T | Error): Promise<T> => {
    if (response instanceof Error) throw response
    return response
  }
  const admin = {
    acls: { list: () => respond(responses.acls) },
    describeCluster: async () => ({ brokers: [{ id: 0 }, { id: 1 }] }),
    brokerConfigs: async (id: number) =>
      Object.entries(await respond(responses.brokers[id] ?? {})).map(([name, value]) => ({ name, value })),
  }
  const authorizer = new ClusterAuthorizer({ client: { admin } as unknown as Client, log: new MemoryLogger() })
  return async (user) => hasPermission(await authorizer.user(user, '127.0.0.1'), 'WRITE', 'orders-value')
}

test('ACLs that cannot be read again apply for 30 s, and then nobody is served until they can', async () => {
  const responses: Responses = { acls: ACLS, brokers: [] }
  const mayWrite = authorizerOver(responses)
  expect(await mayWrite('ada')).toBe(true)
  responses.acls = new Error('no broker responds')
  vi.advanceTimersByTime(29_000)
  expect(await mayWrite('ada')).toBe(true)
  vi.advanceTimersByTime(1_000)
  await expect(mayWrite('ada')).rejects.toMatchObject({
    retriable: true,
    message: expect.stringContaining('no broker'),
  })
  responses.acls = []
  vi.advanceTimersByTime(1_000)
  expect(await mayWrite('ada')).toBe(false)
})

test('changed settings of the brokers apply like changed ACLs', async () => {
  const responses: Responses = { acls: [], brokers: [new Error('down'), { 'allow.everyone.if.no.acl.found': 'true' }] }
  const mayWrite = authorizerOver(responses)
  expect(await mayWrite('bob')).toBe(true)
  responses.brokers = [{ 'super.users': 'User:root' }, new Error('down')]
  vi.advanceTimersByTime(10_000)
  expect([await mayWrite('bob'), await mayWrite('root')]).toEqual([false, true])
})

test.each([
  ['one broker has an authorizer', [{}, AUTHORIZER]],
  ['one broker denies its settings', [{}, new KafkaError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'settings')]],
  ['no broker reports its settings', [new Error('down'), new Error('down')]],
])('SECURITY_DISABLED does not open the registry if %s', async (_, brokers) => {
  await expect(authorizerOver({ acls: DISABLED, brokers })('bob')).rejects.toThrow('The ACLs are unknown')
})

test('everything is allowed if the brokers confirm that they have no authorizer', async () => {
  expect(await authorizerOver({ acls: DISABLED, brokers: [{ 'authorizer.class.name': '' }, {}] })('bob')).toBe(true)
})
