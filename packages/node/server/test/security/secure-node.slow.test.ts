import { once } from 'node:events'
import { copyFileSync, renameSync, writeFileSync } from 'node:fs'
import { X509Certificate } from 'node:crypto'
import type { IncomingMessage } from 'node:http'
import { get, request, type RequestOptions } from 'node:https'
import { text } from 'node:stream/consumers'
import { connect } from 'node:net'
import { join } from 'node:path'
import { connect as connectSecurely } from 'node:tls'
import { MillraceError, RateLimitedLog, type World } from '@millrace/base'
import { MemoryLogger, memoryWorld, NodeTls, SystemClock } from '@millrace/runtime'
import { openssl, TestCa } from '@millrace/test-servers'
import { Kafka, logLevel, type SASLOptions } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { freePorts } from '../../../testing/src/ports.ts'
import { type Node, readNodeConfig, startNode } from '../../src/index.ts'

const ca = new TestCa()
const own = ca.issue('/O=Example/CN=node')
const alice = ca.issue('/O=Example/CN=alice')
const keystore = join(ca.directory, 'node.pem')
const locked = openssl(['pkcs8', '-topk8', '-in', `${own.path}.key`, '-passout', 'pass:key-secret'])
writeFileSync(keystore, locked + own.certificate)
afterAll(() => ca.remove())

const [login = 0, certificates = 0, http = 0, schemas = 0] = await freePorts(4)

const NODE: Readonly<Record<string, string>> = {
  'process.roles': 'broker,controller',
  'node.id': '1',
  'controller.quorum.voters': '1@127.0.0.1:9093',
  'log.dirs': '/data',
  'http.listener': `127.0.0.1:${http}`,
  'schema.registry.listener': `127.0.0.1:${schemas}`,
  'listener.name.login.scram-sha-512.sasl.jaas.config':
    'org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="admin-secret";',
}

/** The essential security settings. Omitting any one would make the node less secure, or unreachable. */
const SECURITY: Readonly<Record<string, string>> = {
  listeners: `LOGIN://127.0.0.1:${login},CERTIFICATES://127.0.0.1:${certificates},CONTROLLER://127.0.0.1:9093`,
  'controller.listener.names': 'CONTROLLER',
  'listener.security.protocol.map': 'LOGIN:SASL_SSL,CERTIFICATES:SSL,CONTROLLER:SSL',
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': keystore,
  'ssl.key.password': 'key-secret',
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': ca.path,
  'listener.name.certificates.ssl.client.auth': 'required',
  'listener.name.controller.ssl.principal.mapping.rules': 'RULE:^CN=node,O=Example$/a-node/',
  'peer.principals': 'User:a-node',
  'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER',
  'listener.name.login.plain.sasl.jaas.config':
    'org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="alice-secret";',
  'sasl.oauthbearer.jwks.endpoint.url': 'file:///nowhere/jwks.json',
  'sasl.oauthbearer.expected.issuer': 'https://login.example',
  'sasl.oauthbearer.expected.audience': 'kafka',
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:admin',
}

function secureWorld(log = new MemoryLogger()): World {
  return { ...memoryWorld({ name: 'n1', log }), tls: new NodeTls(log, new RateLimitedLog(log, new SystemClock())) }
}

/** Starts a node, or throws the error that its operator would see. */
async function start(settings: Readonly<Record<string, string>>, world = secureWorld()): Promise<Node> {
  const text = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
  const { config, problems } = readNodeConfig(text.join('\n'), 'localhost')
  if (config === null) throw new Error(problems.map(({ message }) => message).join('\n'))
  return startNode(world, config).catch((error: unknown) => {
    if (error instanceof MillraceError) throw new Error(`${error.message} ${error.fix}`)
    throw error
  })
}

/**
 * Maps an omitted setting to the text that the error message must contain, if that text is not simply the setting's
 * name.
 */
const NAMED: Readonly<Record<string, string>> = {
  'listener.name.certificates.ssl.client.auth': 'ssl.client.auth=required',
  'listener.name.controller.ssl.principal.mapping.rules': 'ssl.principal.mapping.rules',
}

test.each(Object.keys(SECURITY))('without %s the node does not start, and says what to write', async (key) => {
  const { [key]: _removed, ...rest } = SECURITY
  const outcome = await start({ ...NODE, ...rest }).then(
    async (node) => {
      await node.stop()
      return 'it started'
    },
    (error: Error) => error.message,
  )
  expect(outcome).toContain(NAMED[key] ?? key)
  expect(outcome).not.toContain('secret')
})

describe('a secure node', () => {
  const log = new MemoryLogger()
  let node: Node
  beforeAll(async () => {
    node = await start({ ...NODE, ...SECURITY }, secureWorld(log))
    await node.ready
  })
  afterAll(() => node.stop())

  /**
   * Matches a failed login. A closed connection counts too, because kafkajs carries on after a rejected token and is
   * then disconnected.
   */
  const REFUSED = /[Aa]uthentication failed|Closed connection/

  async function topics(port: number, sasl?: SASLOptions, client = {}): Promise<readonly string[]> {
    const ssl = { ca: ca.certificate, ...client }
    const brokers = [`127.0.0.1:${port}`]
    const kafka = new Kafka({
      brokers,
      ssl,
      ...(sasl === undefined ? {} : { sasl }),
      logLevel: logLevel.NOTHING,
      retry: { retries: 0 },
    })
    const admin = kafka.admin()
    try {
      await admin.connect()
      return await admin.listTopics()
    } finally {
      await admin.disconnect()
    }
  }

  test.each<SASLOptions>([
    { mechanism: 'plain', username: 'alice', password: 'alice-secret' },
    { mechanism: 'scram-sha-512', username: 'admin', password: 'admin-secret' },
  ])('lets kafkajs in with $mechanism', async (sasl) => {
    expect(await topics(login, sasl)).toEqual([])
  })

  test.each<SASLOptions>([
    { mechanism: 'plain', username: 'alice', password: 'wrong' },
    { mechanism: 'scram-sha-512', username: 'admin', password: 'wrong' },
    { mechanism: 'scram-sha-256', username: 'nobody', password: 'wrong' },
    { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'no token' }) },
  ])('refuses kafkajs with $mechanism and the wrong secret', async (sasl) => {
    await expect(topics(login, sasl)).rejects.toThrow(REFUSED)
  })

  test('lets kafkajs in with a certificate, and refuses it without one', async () => {
    expect(await topics(certificates, undefined, { cert: alice.certificate, key: alice.key })).toEqual([])
    await expect(topics(certificates)).rejects.toThrow(/certificate required|Closed connection|ECONNRESET/)
  })

  async function read(path: string, options: RequestOptions = {}): Promise<number | undefined> {
    const request = get({ host: '127.0.0.1', port: http, path, ca: ca.certificate, agent: false, ...options })
    const [response] = (await once(request, 'response')) as [{ statusCode?: number; resume(): void }]
    response.resume()
    return response.statusCode
  }

  test('answers over HTTPS only to its users, except probes', async () => {
    expect(await Promise.all([read('/livez'), read('/readyz')])).toEqual([200, 200])
    expect(await read('/metrics')).toBe(401)
    expect(await read('/metrics', { auth: 'admin:admin-secret' })).toBe(200)
    expect(await read('/groups', { auth: 'admin:wrong' })).toBe(401)
    // Alice is authenticated, but is not authorized to describe the cluster.
    expect(await read('/metrics', { auth: 'alice:alice-secret' })).toBe(403)
    expect(await read('/metrics', { headers: { authorization: 'Bearer x' } })).toBe(401)
  })

  async function schema(user: string, method: string, path = '/subjects'): Promise<readonly [unknown, string]> {
    const own = { host: '127.0.0.1', port: schemas, ca: ca.certificate, agent: false }
    const headers = { 'content-type': 'application/json' }
    const sent = request({ ...own, method, path, headers, ...(user !== '' && { auth: `${user}:${user}-secret` }) })
    sent.end(method === 'POST' ? '{"schema":"\\"int\\""}' : undefined)
    const [response] = (await once(sent, 'response')) as [IncomingMessage]
    return [response.statusCode, await text(response)]
  }

  test("applies its listeners' users and topic ACLs to its schema registry", async () => {
    await expect.poll(() => schema('', 'GET', '/readyz').catch(() => [])).toContain(200)
    expect(await schema('', 'GET')).toEqual([401, expect.stringContaining('Authenticate as')])
    expect(await schema('alice', 'POST', '/subjects/orders-value/versions')).toEqual([
      403,
      expect.stringContaining('millrace acl add --user alice --topic orders --allow write'),
    ])
    expect(await schema('admin', 'POST', '/subjects/orders-value/versions')).toEqual([200, expect.any(String)])
    expect([await schema('admin', 'GET'), await schema('alice', 'GET')]).toEqual([
      [200, '["orders-value"]'],
      [200, '[]'],
    ])
  })

  test('reports in its metrics when each certificate expires', async () => {
    const options = { host: '127.0.0.1', port: http, path: '/metrics', ca: ca.certificate, agent: false }
    const [response] = await once(get({ ...options, auth: 'admin:admin-secret' }), 'response')
    const lines = (await text(response as IncomingMessage)).split('\n')
    const ends = lines.filter((line) => line.startsWith('millrace_certificate_end_timestamp_seconds{'))
    const end = Date.parse(new X509Certificate(own.certificate).validTo) / 1000
    const listeners = ['LOGIN', 'CERTIFICATES', 'CONTROLLER']
    expect(ends.toSorted()).toEqual(
      listeners
        .map((listener) => `millrace_certificate_end_timestamp_seconds{listener="${listener}"} ${end}`)
        .toSorted(),
    )
  })

  test('answers probes over HTTPS while a hundred connections begin no handshake', async () => {
    const silent = Array.from({ length: 100 }, () => connect(http, '127.0.0.1').on('error', () => {}))
    await Promise.all(silent.map((socket) => once(socket, 'connect')))
    expect(await read('/livez')).toBe(200)
    for (const socket of silent) socket.destroy()
  })

  test('writes refused logins into the log, and no password', () => {
    const lines = log.lines.filter(({ event }) => event === 'authentication failed')
    expect(lines.map(({ fields }) => fields['mechanism'])).toContain('PLAIN')
    expect(lines[0]?.fields).toMatchObject({ host: '127.0.0.1', reason: expect.any(String) })
    expect(JSON.stringify(log.lines)).not.toContain('secret')
  })
})

test('a connection counts against the limits before its handshake', async () => {
  const log = new MemoryLogger()
  const node = await start({ ...NODE, ...SECURITY, 'max.connections.per.ip': '1' }, secureWorld(log))
  await node.ready
  const refused = (): boolean => JSON.stringify(log.lines).includes('max.connections.per.ip is reached')
  const silent = connect(login, '127.0.0.1')
  await once(silent, 'connect')
  const second = connect(certificates, '127.0.0.1').resume()
  await once(second, 'close')
  expect(refused()).toBe(true)
  // A client that gives up frees its slot at once.
  silent.destroy()
  const canConnect = (): Promise<boolean> =>
    new Promise((resolve) => {
      const socket = connectSecurely({ host: '127.0.0.1', port: login, ca: ca.certificate }, () => {
        socket.destroy()
        resolve(true)
      })
      socket.on('error', () => resolve(false)).on('close', () => resolve(false))
    })
  await expect.poll(canConnect).toBe(true)
  await node.stop()
})

test('embedded services can use the cluster once a missing file is restored', async () => {
  const path = join(ca.directory, 'moved.pem')
  copyFileSync(keystore, path)
  const settings = { ...NODE, ...SECURITY, 'ssl.keystore.location': path, 'schema.registry.listener': '' }
  const node = await start(settings)
  await node.ready
  renameSync(path, `${path}.away`)
  await expect(node.openCluster()).rejects.toThrow('moved.pem')
  renameSync(`${path}.away`, path)
  const { httpAuthenticator } = await node.openCluster()
  expect(httpAuthenticator).toBeDefined()
  await node.stop()
})
