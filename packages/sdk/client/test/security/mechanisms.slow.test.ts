// These tests pass explicit credentials, because the cloud libraries' defaults would query a metadata server.
import { ErrorCode, parseProperties } from '@millrace/base'
import { SaslAuthenticateApi, SaslHandshakeApi } from '@millrace/protocol'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, expectTypeOf, it, onTestFinished, vi } from 'vitest'
import { clientConfig, customSasl } from '../../src/index.ts'
import { passwordOrToken } from '../../src/internal.ts'
import type { ClientConfig, ClientOptions, PasswordOptions, SaslMechanism, TokenOptions } from '../../src/index.ts'
import { PROCESS } from '../../src/process-world.ts'
import { iamMechanism, type Signer } from '../../src/security/aws-msk-iam.ts'
import { loadCloudPackage } from '../../src/security/cloud-packages.ts'
import { FakeCluster } from '../fake-cluster.ts'

const order = { topic: 'orders', value: 'x' }

/**
 * Starts a broker whose SASL sessions last 10 s. `answer` returns the reply to a SASL message, or an error to reject
 * it.
 */
async function startBroker(answer: (message: string) => string | Error): Promise<FakeCluster> {
  const cluster = await FakeCluster.with('orders')
  cluster.script(SaslHandshakeApi, ({ request }) => ({ errorCode: 0, mechanisms: [request.mechanism] }), Infinity)
  cluster.script(
    SaslAuthenticateApi,
    ({ request }) => {
      const reply = answer(Buffer.from(request.authBytes).toString())
      return typeof reply === 'string'
        ? { errorCode: 0, errorMessage: null, authBytes: Buffer.from(reply), sessionLifetimeMs: 10_000 }
        : {
            errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED,
            errorMessage: reply.message,
            authBytes: Buffer.alloc(0),
            sessionLifetimeMs: 0,
          }
    },
    Infinity,
  )
  return cluster
}

describe('a rejected authentication', () => {
  const sasl = { mechanism: 'PLAIN', username: 'alice', password: 'secret' } as const

  it('is retried on new connections after a renewal, until the credentials have proved to be revoked', async () => {
    let rejections = 0
    await using cluster = await startBroker(() => (rejections-- > 0 ? new Error('Access denied') : ''))
    const producer = cluster.client({ sasl }).producer()
    await producer.send(order)
    rejections = 3
    cluster.time.skip(10_000)
    expect(await producer.send(order)).toMatchObject({ offset: 1 })
    rejections = Infinity
    cluster.time.skip(10_000)
    const ticking = setInterval(() => cluster.time.skip(200), 10)
    onTestFinished(() => clearInterval(ticking))
    await expect(producer.send(order)).rejects.toMatchObject({ codeName: 'SASL_AUTHENTICATION_FAILED' })
  })

  it('is retried if the reason is a limit on new connections', async () => {
    let rejections = 3
    await using cluster = await startBroker(() => (rejections-- > 0 ? new Error('[1f]: Too many connects') : ''))
    expect(await cluster.client({ sasl }).producer().send(order)).toMatchObject({ offset: 0 })
  })
})

describe('a custom mechanism', () => {
  it('exchanges several messages with the broker', async () => {
    const replies: Readonly<Record<string, string>> = { '127.0.0.1': 'abc', cba: '' }
    await using cluster = await startBroker((message) => replies[message] ?? new Error('wrong'))
    const sasl = customSasl({
      mechanism: 'REVERSE',
      async *exchange({ host }) {
        const challenge = yield Buffer.from(host)
        yield challenge.toReversed()
      },
    })
    await cluster.client({ sasl }).admin.describeTopic('orders')
    expect(cluster.seen[1]?.request).toEqual({ mechanism: 'REVERSE' })
    expect(cluster.count(SaslAuthenticateApi)).toBe(2)
    expect(passwordOrToken(sasl)).toBeNull()
    expect(sasl.token).toThrow('only to brokers')
  })

  it('adds no case for applications that narrow the option by its mechanism', () => {
    type Option = NonNullable<(ClientConfig | ClientOptions)['sasl']>
    expectTypeOf<Option>().toEqualTypeOf<PasswordOptions | TokenOptions>()
  })

  it.each([[[]], [['text']]])('fails at once if it yields %j', async (messages) => {
    await using cluster = await startBroker(() => '')
    const sasl = customSasl({ mechanism: 'WRONG', exchange: () => messages } as unknown as SaslMechanism)
    await expect(cluster.client({ sasl }).admin.listTopics()).rejects.toThrow('did not yield bytes')
  })
})

describe('IAM authentication', () => {
  it.each([
    [{}, 'default', {}],
    [{ profile: 'billing' }, 'profile', { awsProfileName: 'billing' }],
    [{ roleArn: 'arn', roleSessionName: 'one' }, 'role', { awsRoleArn: 'arn', awsRoleSessionName: 'one' }],
  ])(
    "with %j signs for the broker's region, and briefly reuses a token but not a failure",
    async (options, source, expected) => {
      const calls: object[] = []
      const signing = (token: string) => async (given: object) => {
        if (calls.push(given) === 1) throw new Error('busy')
        return { token, expiryTime: Date.now() + 900_000 }
      }
      const signer: Signer = {
        generateAuthToken: signing('default'),
        generateAuthTokenFromProfile: signing('profile'),
        generateAuthTokenFromRole: signing('role'),
        generateAuthTokenFromCredentialsProvider: signing('key'),
      }
      const { exchange } = iamMechanism(signer, options)
      const broker = { host: 'b-1.shop.c2.kafka.eu-west-1.amazonaws.com', port: 9098 }
      const message = async (): Promise<string> => ((await exchange(broker).next()).value as Buffer).toString()
      await expect(message()).rejects.toMatchObject({
        retriable: true,
        message: 'could not get a token from AWS: busy',
      })
      for (const sent of [await message(), await message()]) expect(sent).toContain(`auth=Bearer ${source}`)
      expect(calls.slice(1)).toEqual([{ region: 'eu-west-1', ...expected }])
      // The cached token must expire within 3 s, so that the client tries a new one before it gives up reconnecting.
      const clock = vi.spyOn(PROCESS, 'wallMs').mockReturnValue(Date.now() + 3_000)
      await message().finally(() => clock.mockRestore())
      expect(calls).toHaveLength(3)
    },
  )

  it.each([
    ['awsProfile="billing"', 'unsupported option awsProfile'],
    ['awsAccessKeyId="key"', 'incomplete access key'],
    ['awsProfileName="billing" awsRoleArn="arn"', 'only one of'],
  ])('refuses %s instead of using other credentials', async (options, problem) => {
    const jaas = `software.amazon.msk.auth.iam.IAMLoginModule required ${options};`
    await expect(
      clientConfig({ 'security.protocol': 'SASL_SSL', 'sasl.mechanism': 'AWS_MSK_IAM', 'sasl.jaas.config': jaas }),
    ).rejects.toThrow(problem)
  })
})

it("Node's options for the TLS handshake reach the secure context", async () => {
  await using cluster = await FakeCluster.with('orders')
  const tls = { secureProtocol: 'TLSv1_2_method', secureOptions: 0, ecdhCurve: 'P-256', sigalgs: 'ECDSA+SHA256' }
  expect(() => cluster.client({ tls })).not.toThrow()
  expect(() => cluster.client({ tls: { ...tls, ecdhCurve: 'none' } })).toThrow(/curve/i)
})

it('a missing package of a provider is named', () => {
  expect(() => loadCloudPackage('absent-signer')).toThrow('needs the package absent-signer, which is not installed')
})

it("the manual's recipe for Google sends an access token in Google's layout", async () => {
  const tokens = {
    access_token: 'federated',
    expires_in: 3_600,
    accessToken: 'access',
    expireTime: '2100-01-01T00:00:00Z',
  }
  await using service = createServer((_, response) =>
    response.writeHead(200, { 'content-type': 'application/json', connection: 'close' }).end(JSON.stringify(tokens)),
  )
  await once(service.listen(0, '127.0.0.1'), 'listening')
  const url = `http://127.0.0.1:${(service.address() as AddressInfo).port}`
  const directory = mkdtempSync(join(tmpdir(), 'millrace-google-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  const keyFile = join(directory, 'key.json')
  const account = {
    type: 'external_account',
    audience: 'test',
    subject_token_type: 'urn:ietf:params:oauth:token-type:jwt',
    credential_source: { url },
    token_url: url,
    service_account_impersonation_url: `${url}/serviceAccounts/billing@shop.example:generateAccessToken`,
  }
  writeFileSync(keyFile, JSON.stringify(account))
  const page = readFileSync(new URL('../../../../../docs/develop/managed-kafka.md', import.meta.url), 'utf8')
  const recipe = parseProperties(/## Google.*?```properties\n(.*?)```/s.exec(page)?.[1] ?? '')
  const { sasl } = await clientConfig({
    ...Object.fromEntries(recipe.map(({ key, value }) => [key, value])),
    'sasl.jaas.config': `org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule required keyFile=${JSON.stringify(keyFile)};`,
  })
  let token = ''
  await using cluster = await startBroker((message) => {
    token = /auth=Bearer ([\w.-]+)/.exec(message)?.[1] ?? ''
    return ''
  })
  await cluster.client({ sasl, retryTimeoutMs: 5_000 }).producer().send(order)
  const [header = '', claims = '', access] = token.split('.').map((part) => Buffer.from(part, 'base64url').toString())
  expect([JSON.parse(header), JSON.parse(claims), access]).toMatchObject([
    { typ: 'JWT', alg: 'GOOG_OAUTH2_TOKEN' },
    { sub: 'billing@shop.example', scope: 'kafka', exp: 4_102_444_800 },
    'access',
  ])
})
