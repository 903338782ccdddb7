import { ErrorCode } from '@millrace/base'
import { createCa } from '@millrace/certificates'
import { SaslAuthenticateApi, SaslHandshakeApi } from '@millrace/protocol'
import { once } from 'node:events'
import { createServer as createHttpServer } from 'node:http'
import { type AddressInfo, createServer } from 'node:net'
import { inspect } from 'node:util'
import { describe, expect, it } from 'vitest'
import { clientCredentials, type ClientOptions, createClient, isAccessError } from '../../src/index.ts'
import { FakeCluster } from '../fake-cluster.ts'
import { failureOf } from '../promises.ts'

const PASSWORD = 'correct-horse-battery'
const sasl = { mechanism: 'PLAIN', username: 'alice', password: PASSWORD } as const
const testCa = createCa({ name: 'Test authority' })
const node = testCa.issue({ name: 'node-1', hosts: ['localhost', '127.0.0.1'] })
const tls = { ca: testCa.certificate }

/** Starts a TLS cluster that accepts alice's password, with SASL sessions that last `lifetimeMs`. */
async function clusterWithLogin(lifetimeMs = 0): Promise<FakeCluster> {
  const cluster = await FakeCluster.start(1, { cert: node.certificate, key: node.key })
  const mechanisms = ['PLAIN', 'SCRAM-SHA-512']
  cluster.script(
    SaslHandshakeApi,
    ({ request }) => ({ errorCode: mechanisms.includes(request.mechanism) ? 0 : 33, mechanisms }),
    Infinity,
  )
  cluster.script(
    SaslAuthenticateApi,
    ({ request }) => {
      const isRight = Buffer.from(request.authBytes).toString() === `\0alice\0${PASSWORD}`
      return {
        errorCode: isRight ? ErrorCode.NONE : ErrorCode.SASL_AUTHENTICATION_FAILED,
        errorMessage: isRight ? null : 'Invalid username or password',
        authBytes: new Uint8Array(),
        sessionLifetimeMs: lifetimeMs,
      }
    },
    Infinity,
  )
  return cluster
}

/** Creates a client with these options, and returns the error of its first call. */
async function failure(cluster: FakeCluster, options: Partial<ClientOptions>): Promise<Error> {
  const client = cluster.client({ retryTimeoutMs: 1_000, ...options })
  return failureOf(client.admin.describeTopic('t'))
}

describe('a client with TLS and a login', () => {
  it('writes and reads, and shows its password to nobody', async () => {
    await using cluster = await clusterWithLogin()
    cluster.topic('t')
    const client = cluster.client({ tls, sasl })
    await client.producer().send({ topic: 't', value: 'x'.repeat(200_000) })
    const read = []
    for await (const record of client.consumer({ assign: [{ topic: 't' }], until: 'end' })) read.push(record)
    expect(read.map(({ value }) => value?.length)).toEqual([200_000])
    expect(inspect(client, { depth: 30, showHidden: true })).not.toContain(PASSWORD)
    expect(JSON.stringify(client.metrics())).not.toContain(PASSWORD)
  })

  it('trusts a CA whose file begins with a byte order mark', async () => {
    await using cluster = await clusterWithLogin()
    cluster.topic('t')
    const ca = Buffer.from(`\uFEFF${testCa.certificate}`)
    expect((await cluster.client({ tls: { ca }, sasl }).admin.describeTopic('t')).name).toBe('t')
  })

  it('logs in again on the same connection before its session ends, and keeps the order of its records', async () => {
    await using cluster = await clusterWithLogin(300)
    cluster.topic('t')
    const producer = cluster.client({ tls, sasl }).producer({ batchBytes: 1 })
    const sent: Promise<unknown>[] = []
    const values: string[] = []
    const isEnough = (): boolean => cluster.count(SaslAuthenticateApi) >= 8 || values.length > 5_000
    while (!isEnough()) {
      values.push(String(values.length))
      sent.push(producer.send({ topic: 't', value: values.at(-1) as string }))
      await new Promise((resolve) => setTimeout(resolve, 1))
    }
    await Promise.all(sent)
    expect(cluster.count(SaslAuthenticateApi)).toBeGreaterThanOrEqual(8)
    expect(cluster.values('t')).toEqual(values)
    // Re-authentication must happen on the existing connections, without opening new ones.
    expect(cluster.connections).toBeLessThanOrEqual(3)
  })

  it('fails immediately on a wrong password, and does not keep retrying it', async () => {
    await using cluster = await clusterWithLogin()
    cluster.topic('t')
    const client = cluster.client({ tls, sasl: { ...sasl, password: 'guessed' } })
    const producer = client.producer()
    for (let time = 0; time < 20; time++) {
      const error = await producer.send({ topic: 't', value: 'x' }).catch((reason: unknown) => reason)
      expect(error).toMatchObject({ codeName: 'SASL_AUTHENTICATION_FAILED', retriable: false })
      expect(inspect(error, { depth: 30, showHidden: true })).not.toContain('guessed')
    }
    expect(cluster.count(SaslAuthenticateApi)).toBeLessThanOrEqual(3)
  })

  it('names the mechanisms that a broker offers', async () => {
    await using cluster = await clusterWithLogin()
    expect(await failure(cluster, { tls, sasl: { ...sasl, mechanism: 'SCRAM-SHA-256' } })).toMatchObject({
      codeName: 'UNSUPPORTED_SASL_MECHANISM',
      message: expect.stringContaining(
        'does not enable this mechanism; enabled mechanisms: PLAIN, SCRAM-SHA-512',
      ) as string,
    })
  })

  it.each([
    ['an error', new Error('the vault is busy')],
    ['the TypeError of fetch', new TypeError('fetch failed')],
    ['no error at all', undefined],
  ])('tries again when the function for the password fails for a moment with %s', async (_what, error) => {
    await using cluster = await clusterWithLogin()
    cluster.topic('t')
    let calls = 0
    const password = async (): Promise<string> => {
      if (++calls < 3) throw error as Error
      return PASSWORD
    }
    await cluster.client({ tls, sasl: { ...sasl, password } }).admin.describeTopic('t')
    expect(calls).toBe(3)
  })

  it.each([
    ['did not return a string', () => undefined as unknown as string],
    ['no such secret', () => Promise.reject(Object.assign(new Error('no such secret'), { retriable: false }))],
  ])('gives up at once when the function for the password has the final error "%s"', async (message, password) => {
    await using cluster = await clusterWithLogin()
    const error = await failure(cluster, { tls, sasl: { ...sasl, password } })
    expect(error).toMatchObject({ retriable: false, message: expect.stringContaining(message) as string })
    // A handler may throw this error. It must count as an access error, or the consumer would blame the current record.
    const producer = cluster.client({ tls, sasl: { ...sasl, password } }).producer()
    expect([error, await failureOf(producer.send({ topic: 't', value: 'x' }))].map(isAccessError)).toEqual([true, true])
  })

  it('reports a secret that the identity provider rejects as an access error', async () => {
    await using cluster = await FakeCluster.start(1, { cert: node.certificate, key: node.key })
    cluster.script(SaslHandshakeApi, () => ({ errorCode: 0, mechanisms: ['OAUTHBEARER'] }), Infinity)
    await using provider = createHttpServer((_, response) => response.writeHead(401, { connection: 'close' }).end())
    await once(provider.listen(0, '127.0.0.1'), 'listening')
    const url = `http://127.0.0.1:${(provider.address() as AddressInfo).port}/token`
    const token = clientCredentials({ url, clientId: 'billing', clientSecret: 'revoked' })
    const error = await failure(cluster, { tls, sasl: { mechanism: 'OAUTHBEARER', token } })
    expect(error.message).toContain('status 401')
    expect(isAccessError(error)).toBe(true)
  })
})

describe('a certificate that is not accepted is explained', () => {
  const issued = (subject: Parameters<typeof testCa.issue>[0]) => {
    const { certificate: cert, key } = testCa.issue(subject)
    return { cert, key }
  }
  const DAY_MS = 86_400_000
  it.each([
    ['for another host', { name: 'n', hosts: ['kafka.example'] }, 'name', /is for another host \(DNS:kafka.example\)/],
    [
      'expired',
      { name: 'n', hosts: ['127.0.0.1'], from: new Date(Date.now() - 9 * DAY_MS), days: 2 },
      'expired',
      /has expired/,
    ],
  ])('%s', async (_what, subject, problem, message) => {
    await using cluster = await FakeCluster.start(1, issued(subject))
    const error = await failure(cluster, { tls })
    expect(error).toMatchObject({ name: 'CertificateError', problem, retriable: false })
    expect(error.message).toMatch(message)
  })

  it('of an unknown CA', async () => {
    await using cluster = await clusterWithLogin()
    expect(await failure(cluster, { tls: true })).toMatchObject({ name: 'CertificateError', problem: 'authority' })
  })

  it('missing on the side of the client', async () => {
    const options = { cert: node.certificate, key: node.key, ca: testCa.certificate, requestCert: true }
    await using cluster = await FakeCluster.start(1, options)
    expect(await failure(cluster, { tls })).toMatchObject({ name: 'CertificateError', problem: 'missing' })
    cluster.topic('t')
    const { certificate: cert, key } = testCa.issue({ name: 'alice' })
    await cluster.client({ tls: { ...tls, cert, key } }).admin.describeTopic('t')
  })
})

describe('a client with other settings than the listener', () => {
  it('says that the listener uses TLS', async () => {
    await using cluster = await clusterWithLogin()
    const error = await failure(cluster, {})
    expect(`${error.message} ${(error as { fix?: string }).fix}`).toMatch(/set tls|tls if it uses TLS/)
  })

  it('says that the listener does not use TLS', async () => {
    // Close the connection on unexpected bytes, as Apache Kafka does.
    const server = createServer((socket) => socket.once('data', () => socket.destroy()))
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    const { port } = server.address() as { readonly port: number }
    await using client = createClient({ bootstrap: [`127.0.0.1:${port}`], tls, retryTimeoutMs: 300 })
    const error = await client.admin.describeCluster().catch((reason: unknown) => reason)
    expect((error as { fix?: string }).fix).toMatch(/matches the listener: tls if it uses TLS/)
    server.close()
  })

  it.each([
    [{ ca: '/etc/ca.pem' }, 'tls.ca is not in PEM format'],
    [{ ca: node.key }, 'tls.ca has no readable certificate'],
    [{ cert: node.certificate }, 'tls.cert needs its private key'],
    [{ cert: node.certificate, key: testCa.key }, 'tls.key does not match tls.cert'],
    [{ cert: node.certificate, key: 'secret nonsense' }, 'tls.cert or tls.key is not in PEM format'],
  ])('reports before it connects that %o cannot be used', (wrong, problem) => {
    expect(() => createClient({ bootstrap: ['127.0.0.1:1'], tls: wrong })).toThrow(problem)
  })

  it('never sees a secret in the message about a wrong option', () => {
    const wrong = { ...sasl, password: 12_345_678 } as unknown as ClientOptions['sasl']
    expect(() => createClient({ bootstrap: ['127.0.0.1:1'], sasl: wrong })).toThrow(/not a value of type number/)
  })
})
