import { memoryWorld } from '@millrace/runtime'
import { AuthenticationFailures } from '@millrace/kafka-api'
import { expect, test } from 'vitest'
import { HttpAccess, HttpAuthenticator } from '../../src/http/access.ts'

test('an address with too many wrong passwords is throttled, because password checks share threads with disk I/O', async () => {
  let checks = 0
  const authenticator = {
    settings: { mechanisms: ['PLAIN'], verifyToken: null, failureDelayMs: 0 },
    checkPassword: async (_user: string, password: string) => {
      checks++
      return password === 'right' ? { login: null } : null
    },
  }
  const clock = { monotonicUs: () => 0, wallMs: () => 0 }
  const authenticationFailures = new AuthenticationFailures({ ...memoryWorld({ name: 'n1' }), clock })
  const security = { authenticator, authenticationFailures, certificates: { principalName: () => null } }
  const config = { security: { listeners: new Map(), peers: null }, listeners: [], properties: new Map() }
  const access = new HttpAccess(new HttpAuthenticator(security as never, config), null, {
    hasCaughtUp: () => true,
    missesAuthorizer: () => false,
  })
  const ask = async (host: string, password: string, path = '/metrics') => {
    const headers = { authorization: `Basic ${Buffer.from(`ada:${password}`).toString('base64')}` }
    const refusal = await access.authorize(path, { host, certificateSubject: undefined, headers })
    return refusal?.status ?? 200
  }
  const statuses: number[] = []
  for (let at = 0; at < 60; at++) statuses.push(await ask('10.0.0.1', 'wrong'))
  authenticationFailures.stop()
  expect([statuses.indexOf(429), checks]).toEqual([51, 51])
  expect([await ask('10.0.0.1', 'right'), await ask('10.0.0.1', 'right', '/livez')]).toEqual([429, 200])
  expect(await ask('10.0.0.2', 'right')).toBe(200)
})
