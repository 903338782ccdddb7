import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MemoryLogger } from '@millrace/runtime'
import { exportJWK, generateKeyPair, type JWK, SignJWT } from 'jose'
import { afterAll, afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { tokenVerifier } from '../../src/security/tokens.ts'

const ISSUER = 'https://login.example'
const SETTINGS = { issuer: ISSUER, audience: ['kafka'], clockSkewSeconds: 30, refreshMs: 3_600_000, nameClaim: 'azp' }

/** Creates a signing key for the token issuer. If `kid` is omitted, tokens signed with this key carry no key ID. */
async function keyOf(kid?: string) {
  const { privateKey, publicKey } = await generateKeyPair('ES256')
  const jwk: JWK = { ...(await exportJWK(publicKey)), alg: 'ES256', ...(kid === undefined ? {} : { kid }) }
  const token = (change: { issuer?: string; audience?: string; seconds?: number } = {}): Promise<string> =>
    new SignJWT({ azp: 'carol' })
      .setProtectedHeader({ alg: 'ES256', ...(kid === undefined ? {} : { kid }) })
      .setIssuer(change.issuer ?? ISSUER)
      .setAudience(change.audience ?? 'kafka')
      .setExpirationTime(Math.floor(Date.now() / 1000) + (change.seconds ?? 7_200))
      .sign(privateKey)
  return { jwk, token }
}

const [one, two] = [await keyOf('one'), await keyOf('two')]
const directory = mkdtempSync(join(tmpdir(), 'millrace-tokens-'))
afterAll(() => rmSync(directory, { recursive: true }))

test('a token is valid if its signature, issuer, audience and time are', async () => {
  const path = join(directory, 'jwks.json')
  writeFileSync(path, JSON.stringify({ keys: [one.jwk] }))
  const verify = tokenVerifier({ ...SETTINGS, url: new URL(`file://${path}`) })
  expect(await verify(await one.token())).toMatchObject({ name: 'carol' })
  expect(await verify(await one.token({ seconds: -10 }))).toMatchObject({ name: 'carol' })
  await expect(verify(await one.token({ seconds: -40 }))).rejects.toThrow('exp')
  await expect(verify(await one.token({ audience: 'other' }))).rejects.toThrow('aud')
  await expect(verify(await one.token({ issuer: 'https://other.example' }))).rejects.toThrow('iss')
  await expect(verify(await two.token())).rejects.toThrow('key')
  const unsigned = `${Buffer.from('{"alg":"none"}').toString('base64url')}.${Buffer.from('{"azp":"carol"}').toString('base64url')}.`
  await expect(verify(unsigned)).rejects.toThrow('alg')

  writeFileSync(path, '')
  expect(await verify(await one.token())).toMatchObject({ name: 'carol' })
  writeFileSync(path, JSON.stringify({ keys: [two.jwk] }))
  expect(await verify(await two.token())).toMatchObject({ name: 'carol' })
  await expect(verify(await one.token())).rejects.toThrow('key')
})

describe('the keys of an issuer', () => {
  let server: Server
  let answer: { status: number; body: string }
  let reads = 0
  let passedMs = 0
  const publish = (...keys: JWK[]): void => void (answer = { status: 200, body: JSON.stringify({ keys }) })
  const verifier = () =>
    tokenVerifier({ ...SETTINGS, url: new URL(`http://127.0.0.1:${(server.address() as AddressInfo).port}/jwks`) })

  beforeEach(async () => {
    publish(one.jwk)
    server = createServer((_request, response) => {
      reads++
      response.writeHead(answer.status).end(answer.body)
    })
    await new Promise<void>((listening) => server.listen(0, '127.0.0.1', listening))
    reads = 0
    // Use an integer start time. With a fractional one, floating-point rounding could make an elapsed hour measure
    // slightly less than an hour.
    const start = Math.ceil(performance.now())
    passedMs = 0
    vi.spyOn(performance, 'now').mockImplementation(() => start + passedMs)
  })
  afterEach(() => {
    vi.restoreAllMocks()
    server.closeAllConnections()
    server.close()
  })

  test.each([
    ['an error', { status: 503, body: 'come back later' }],
    ['a page', { status: 200, body: '<html>Maintenance</html>' }],
    ['an empty list', { status: 200, body: '{"keys":[]}' }],
    ['something else', { status: 200, body: '{"error":"unknown tenant"}' }],
    ['a list of something else', { status: 200, body: '{"keys":["x"]}' }],
    ['nothing', null],
  ])('stay in use while the endpoint responds with %s, and are reloaded later', async (_what, bad) => {
    const [verify, log] = [verifier(), new MemoryLogger()]
    await verify(await one.token(), log)
    if (bad === null) {
      server.closeAllConnections()
      server.close()
    } else answer = bad
    for (let hours = 1; hours <= 3; hours++) {
      passedMs = hours * 3_600_000
      expect(await verify(await one.token(), log)).toMatchObject({ name: 'carol' })
    }
    expect(log.lines.map(({ event }) => event)).toEqual([expect.stringContaining('the cached keys stay in use')])
    if (bad === null) return
    publish(two.jwk)
    passedMs = 4 * 3_600_000
    await vi.waitFor(async () => expect(await verify(await two.token(), log)).toMatchObject({ name: 'carol' }))
    await expect(verify(await one.token(), log)).rejects.toThrow('key')
  })

  test('are picked up immediately after a rotation, and the old ones stay valid until the next regular refresh', async () => {
    const verify = verifier()
    await verify(await one.token())
    publish(two.jwk)
    passedMs = 60_000
    for (const key of [two, one]) expect(await verify(await key.token())).toMatchObject({ name: 'carol' })
    passedMs = 3_600_000
    expect(await verify(await two.token())).toMatchObject({ name: 'carol' })
    await expect(verify(await one.token())).rejects.toThrow('key')
  })

  test('are tried one after the other for a token that does not name its key', async () => {
    const [old, fresh] = [await keyOf(), await keyOf()]
    publish(old.jwk)
    const verify = verifier()
    await verify(await old.token())
    publish(fresh.jwk)
    passedMs = 60_000
    for (const key of [fresh, old]) expect(await verify(await key.token())).toMatchObject({ name: 'carol' })
  })

  test('are not reloaded for every token with an unknown key, unless none are loaded yet', async () => {
    const verify = verifier()
    answer = { status: 500, body: '' }
    await expect(verify(await one.token())).rejects.toThrow('cannot be read from http://127.0.0.1')
    publish(one.jwk)
    await verify(await one.token())
    const before = reads
    for (let at = 0; at < 5; at++) await expect(verify(await two.token())).rejects.toThrow('key')
    expect(reads).toBe(before)
  })
})
