import { generateKeyPairSync, randomUUID, sign } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { createTestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo } from '../command.ts'
import { Running } from '../running-server.ts'

const ISSUER = 'https://login.example'
const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' })

function token(names: Readonly<Record<string, string>>): string {
  const claims = { sub: randomUUID(), iss: ISSUER, aud: 'kafka', exp: Math.floor(Date.now() / 1000) + 3600, ...names }
  const text = [{ alg: 'ES256' }, claims]
    .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  const signature = sign('sha256', Buffer.from(text), { key: privateKey, dsaEncoding: 'ieee-p1363' })
  return `${text}.${signature.toString('base64url')}`
}

it.each(['azp', 'service'])(
  'a standalone registry takes the user of a token from the claim %s, as the nodes do',
  async (claim) => {
    const directory = mkdtempSync(join(tmpdir(), 'millrace-registry-'))
    onTestFinished(() => rmSync(directory, { recursive: true }))
    const keys = join(directory, 'jwks.json')
    writeFileSync(keys, JSON.stringify({ keys: [{ ...publicKey.export({ format: 'jwk' }), alg: 'ES256' }] }))
    await using cluster = await createTestCluster({
      acls: [
        { resourceType: 'topic', resourceName: 'orders', principal: 'User:ada', operation: 'write' },
        { resourceType: 'topic', resourceName: 'salaries', principal: 'User:*', operation: 'write' },
        {
          resourceType: 'topic',
          resourceName: 'salaries',
          principal: 'User:ada',
          operation: 'all',
          permission: 'deny',
        },
        { resourceType: 'topic', resourceName: 'bills', principal: 'User:CN=bob,O=shop', operation: 'write' },
      ],
      properties: {
        'listener.name.clients.sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
        'sasl.oauthbearer.jwks.endpoint.url': pathToFileURL(keys).href,
        'sasl.oauthbearer.expected.issuer': ISSUER,
        'sasl.oauthbearer.expected.audience': 'kafka',
        'sasl.oauthbearer.sub.claim.name': claim,
      },
    })
    const login = connectTo(await cluster.addApplication({ kind: 'registry' }))
    await using registry = new Running('registry', ...login, '--login', '--listener', '127.0.0.1:0')
    const url = await registry.url()
    const register = async (subject: string, bearer: string): Promise<number> => {
      const headers = { 'content-type': 'application/json', authorization: `Bearer ${bearer}` }
      const body = JSON.stringify({ schema: '"int"' })
      return (await fetch(`${url}/subjects/${subject}/versions`, { method: 'POST', headers, body })).status
    }
    const ada = token({ [claim]: 'ada' })
    expect(await register('orders-value', ada)).toBe(200)
    expect(await register('salaries-value', ada)).toBe(403)
    expect(await register('orders-value', token({ [claim]: 'bob', sub: 'ada' }))).toBe(403)
    expect(await register('orders-value', token({ sub: 'ada' }))).toBe(401)
    // The registry normally asks the brokers to confirm a token's user name, but cannot do so if the name contains a
    // comma. It then reads the name from the same JWT claim as in earlier tokens.
    expect(await register('bills-value', token({ [claim]: 'CN=bob,O=shop' }))).toBe(200)
  },
)
