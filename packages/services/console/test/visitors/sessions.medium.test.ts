import { createClient } from '@millrace/client'
import { ClusterAuthenticator } from '@millrace/http-auth'
import { createTestCluster } from '@millrace/testing'
import { afterAll, expect, test } from 'vitest'
import type { ConsoleAuth } from '../../src/index.ts'
import { Sessions } from '../../src/visitors/sessions.ts'

const mechanism = 'SCRAM-SHA-512'
/** The cluster rejects a password later than a request waits for the answer. */
const properties = { 'connection.failed.authentication.delay.ms': '1200' }
const cluster = await createTestCluster({ nodes: 1, secured: true, properties })
const { connection, client } = cluster
const checker = new ClusterAuthenticator({
  connection: { ...connection, sasl: { mechanism, username: 'console', password: 'secret' } },
})
/** Checks passwords as a standalone console does: by logging in to the cluster. */
const authenticator: ConsoleAuth = {
  kind: 'login',
  logIn: async ({ user, password }) => {
    const credentials = { scheme: 'basic', user, password } as const
    if ('problem' in (await checker.checkLogin(credentials))) return { refusal: 'Invalid.' }
    const own = createClient({ ...connection, sasl: { mechanism, username: user, password } })
    return { user, client: own, isRevoked: () => checker.isRevoked(credentials) }
  },
}
const sessions = new Sessions({ client, nodes: null, authenticator })
afterAll(async () => {
  await sessions.close()
  await cluster.close()
})

/** Far below the minute for which a password is accepted while the cluster does not respond. */
const SOON = { timeout: 10_000, interval: 200 }

const setPassword = (user: string, password: string) => client.admin.scram.set([{ user, mechanism, password }])

async function logIn(user: string, password: string): Promise<string | undefined> {
  const entered = await sessions.logIn({ user, password, host: '127.0.0.1', certificateSubject: undefined })
  return 'secret' in entered ? entered.secret : undefined
}

async function userOf(secret: string | undefined): Promise<string | null> {
  await sessions.verify(secret)
  return sessions.visitorOf(secret)?.name ?? null
}

test('a standalone console refuses a password that was changed, and ends its session', async () => {
  await setPassword('ann', 'old')
  const secret = await logIn('ann', 'old')
  expect(await userOf(secret)).toBe('ann')
  await setPassword('ann', 'new')
  await expect.poll(() => logIn('ann', 'old'), SOON).toBeUndefined()
  await expect.poll(() => userOf(secret), SOON).toBeNull()
  expect(await userOf(await logIn('ann', 'new'))).toBe('ann')
})

test('a new user does not inherit the session of a removed user with the same name', async () => {
  await setPassword('bob', 'first')
  const first = await logIn('bob', 'first')
  expect(await userOf(first)).toBe('bob')
  await client.admin.scram.delete([{ user: 'bob', mechanism }])
  await setPassword('bob', 'second')
  const second = await logIn('bob', 'second')
  await expect.poll(() => userOf(first), SOON).toBeNull()
  expect(await userOf(second)).toBe('bob')
})
