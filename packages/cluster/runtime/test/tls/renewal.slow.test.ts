import { appendFileSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { NodeCertificates, TlsSettings } from '@millrace/base'
import { createCa, type KeyPair, type Subject } from '@millrace/certificates'
import { afterAll, describe, expect, test, vi } from 'vitest'
import { MemoryLogger } from '../../src/index.ts'
import { untilReal } from '../contract/index.ts'
import { KeyWatch } from '../../src/tls/key-watch.ts'
import { store, tlsSettings } from './settings.ts'

const DAY_MS = 86_400_000
const HOUR_MS = 3_600_000
const directory = mkdtempSync(join(tmpdir(), 'millrace-renewal-'))
afterAll(() => rmSync(directory, { recursive: true }))

const ca = createCa({ name: 'Authority' })
const stranger = createCa({ name: 'Stranger' })
const hosts = ['node-1.example', '127.0.0.1']
const issue = (change: Partial<Subject> = {}, by = ca): KeyPair => by.issue({ name: 'node', hosts, ...change })
const pem = ({ key, certificate }: KeyPair): string => key + certificate
const good = issue()
const daysAgo = (days: number): Date => new Date(Date.now() - days * DAY_MS)
const nodes: NodeCertificates = { isNode: (subject) => subject === 'CN=node', checkHost: true }

let files = 0

/** Starts a key watch with the good certificate, then overwrites the certificate file with `content`. */
async function replace(content: string, of: NodeCertificates | null, change: Partial<TlsSettings> = {}) {
  const [path, trust] = [join(directory, `${++files}.pem`), join(directory, `${files}-trusted.pem`)]
  writeFileSync(path, pem(good))
  writeFileSync(trust, ca.certificate)
  const log = new MemoryLogger()
  const settings = tlsSettings(store('keystore', 'PEM', path), store('truststore', 'PEM', trust), change)
  const keys = await KeyWatch.open({ settings, log, nodes: of })
  const before = keys.certificate.fingerprint256
  keys.start(() => {}, 10)
  writeFileSync(path, content)
  const event = async (pattern: RegExp): Promise<string> => {
    await untilReal(() => log.lines.some((line) => pattern.test(line.event)), String(pattern), 10_000)
    const line = log.lines.find((entry) => pattern.test(entry.event))
    return (line?.fields['error'] as Error | undefined)?.message ?? ''
  }
  return {
    path,
    trust,
    event,
    isOld: () => keys.certificate.fingerprint256 === before,
    [Symbol.dispose]: () => keys.stop(),
  }
}

describe.each([
  ['nodes', nodes],
  ['clients', null],
])('a listener of %s keeps its certificate when the new one', (_who, of) => {
  test.each([
    ['has expired', () => pem(issue({ from: daysAgo(10), days: 5 })), /expired on/],
    ['is not valid yet', () => pem(issue({ from: daysAgo(-2) })), /is not valid before/],
    [
      'comes with an issuer that has expired',
      () => {
        const old = createCa({ name: 'Old', from: daysAgo(10), days: 5 })
        return pem(issue({}, old)) + old.certificate
      },
      /Old expired on/,
    ],
    ['has no key', () => good.certificate, /no private key/],
    ['has the key of another one', () => issue().key + good.certificate, /does not belong/],
    ['is incomplete', () => pem(good).slice(0, -100), /incomplete/],
    ['is for another host', () => pem(issue({ hosts: ['elsewhere.example'] })), /elsewhere\.example/],
  ])('%s', async (_what, content, reason) => {
    using renewed = await replace(content(), of)
    expect(await renewed.event(/keeps its certificate/)).toMatch(reason)
    expect(renewed.isOld()).toBe(true)
  })
})

describe('the peer port keeps its certificate when the new one', () => {
  test.each([
    ['is that of a client', () => pem(issue({ name: 'alice' })), /CN=alice, which is not in peer.principals/],
    ['comes from a CA that nodes do not trust', () => pem(issue({}, stranger)), /other nodes would reject it/],
  ])('%s', async (_what, content, reason) => {
    using renewed = await replace(content(), nodes)
    expect(await renewed.event(/keeps its certificate/)).toMatch(reason)
    expect(renewed.isOld()).toBe(true)
  })
})

test.each(['TLSv1.2', 'TLSv1.3'] as const)(
  'a good certificate is used by nodes that speak only %s',
  async (version) => {
    using renewed = await replace(pem(issue()), nodes, { versions: [version] })
    await renewed.event(/certificate/)
    expect(renewed.isOld()).toBe(false)
  },
)

test('a certificate of a new CA is used as soon as this CA is trusted', async () => {
  using renewed = await replace(pem(issue({}, stranger)), nodes)
  await renewed.event(/keeps its certificate/)
  writeFileSync(renewed.trust, ca.certificate + stranger.certificate)
  await renewed.event(/uses the new certificate/)
  expect(renewed.isOld()).toBe(false)
})

test('a certificate that is not valid yet is loaded once it becomes valid, without another file change', async () => {
  using renewed = await replace(pem(issue({ from: new Date(Date.now() + HOUR_MS + 3000) })), nodes)
  await renewed.event(/keeps its certificate/)
  await renewed.event(/uses the new certificate/)
  expect(renewed.isOld()).toBe(false)
})

test('a certificate that was refused because the clock was wrong is used later, without another change of the file', async () => {
  const content = pem(issue())
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 10_000 * DAY_MS)
  using renewed = await replace(content, nodes)
  expect(await renewed.event(/keeps its certificate/).finally(() => clock.mockRestore())).toMatch(/expired on/)
  await renewed.event(/uses the new certificate/)
  expect(renewed.isOld()).toBe(false)
})

test('an expiring certificate is reported every day, even if the clock was wrong at startup', async () => {
  const path = join(directory, 'ends.pem')
  writeFileSync(path, pem(issue({ days: 10 })))
  const log = new MemoryLogger()
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + 10_000 * DAY_MS)
  const keys = await KeyWatch.open({ settings: tlsSettings(store('keystore', 'PEM', path)), log, nodes: null })
  clock.mockRestore()
  const uptime = vi.spyOn(performance, 'now').mockReturnValue(performance.now() + 2 * DAY_MS)
  keys.start(() => {}, 10)
  await untilReal(() => log.lines.length > 1, 'another line', 1000).finally(() => {
    keys.stop()
    uptime.mockRestore()
  })
  expect(log.lines.at(-1)?.event).toMatch(/expires in \d+ days/)
})

test('a new certificate may drop some hosts, and a file written in two steps is loaded once complete', async () => {
  const next = pem(issue({ hosts: ['127.0.0.1'] }))
  using renewed = await replace(next.slice(0, -100), nodes)
  await renewed.event(/keeps its certificate/)
  appendFileSync(renewed.path, next.slice(-100))
  await renewed.event(/uses the new certificate/)
  expect(renewed.isOld()).toBe(false)
})
