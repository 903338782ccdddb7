import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import { get } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { TLSSocket } from 'node:tls'
import { createCa } from '@millrace/certificates'
import { MemoryLogger } from '@millrace/runtime'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { secureServe } from '../../src/serving/secure-serve.ts'

const ca = createCa({ name: 'Test' })
let directory: string
let file: string

beforeAll(() => {
  directory = mkdtempSync(join(tmpdir(), 'millrace-secure-'))
  file = join(directory, 'keys.pem')
})
afterAll(() => rmSync(directory, { recursive: true }))

function issue(name: string): { readonly key: string; readonly certificate: string } {
  const keys = ca.issue({ name, hosts: ['127.0.0.1'] })
  writeFileSync(file, keys.key + keys.certificate)
  return keys
}

/** The name in the certificate of the server. */
async function nameAt(url: string, own: object = {}): Promise<string | string[] | undefined> {
  const request = get(url, { ca: ca.certificate, agent: false, ...own })
  const [answer] = (await once(request, 'response')) as [{ readonly socket: TLSSocket; resume(): void }]
  answer.resume()
  return answer.socket.getPeerCertificate().subject.CN
}

it('serves with the key of the settings, and with a new one when the file changes', async () => {
  issue('old')
  const serve = await secureServe(new Map([['ssl.keystore.location', file]]), new MemoryLogger(), 10)
  // Use a request timeout below Node's default headers timeout.
  const server = createServer({ requestTimeout: 30_000 }, (_, response) => response.end('{}'))
  server.headersTimeout = 60_000
  const bound = await serve?.(server, { host: '127.0.0.1', port: 0 })
  const url = bound?.url ?? ''
  expect(url).toMatch(/^https:/)
  expect(await nameAt(url)).toBe('old')
  writeFileSync(file, 'damaged')
  issue('new')
  await expect.poll(() => nameAt(url)).toBe('new')
  await bound?.close()
})

it('asks clients for certificates as ssl.client.auth says', async () => {
  const keys = issue('registry')
  const settings = new Map([
    ['ssl.keystore.location', file],
    ['ssl.client.auth', 'required'],
  ])
  await expect(secureServe(settings, new MemoryLogger())).rejects.toThrow(
    /ssl.client.auth needs ssl.truststore.location/,
  )
  const trusting = new Map([...settings, ['ssl.truststore.certificates', ca.certificate]])
  const serve = await secureServe(trusting, new MemoryLogger())
  const bound = await serve?.(
    createServer((_, response) => response.end()),
    { host: '127.0.0.1', port: 0 },
  )
  const url = bound?.url ?? ''
  await expect(nameAt(url)).rejects.toThrow(/socket hang up|certificate required|ECONNRESET/)
  expect(await nameAt(url, { key: keys.key, cert: keys.certificate })).toBe('registry')
  await bound?.close()
})

it('serves in plain text without a key, and refuses one that cannot be read', async () => {
  expect(await secureServe(new Map([['super.users', 'User:a']]), new MemoryLogger())).toBeNull()
  const settings = new Map([['ssl.keystore.location', join(directory, 'none.pem')]])
  await expect(secureServe(settings, new MemoryLogger())).rejects.toThrow(/ssl.keystore.location cannot be read/)
  const { certificate } = createCa({ name: 'Another' })
  writeFileSync(file, issue('registry').key + certificate)
  await expect(secureServe(new Map([['ssl.keystore.location', file]]), new MemoryLogger())).rejects.toThrow(
    /key or its certificate cannot be used/,
  )
})
