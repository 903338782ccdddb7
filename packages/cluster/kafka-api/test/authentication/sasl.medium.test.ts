import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import { ErrorCode } from '@millrace/base'
import {
  ApiVersionsApi,
  ListGroupsApi,
  MetadataApi,
  SaslAuthenticateApi,
  type SaslAuthenticateResponse,
  SaslHandshakeApi,
} from '@millrace/protocol'
import type { ScramCredential, ScramMechanism } from '@millrace/security'
import { describe, expect, test } from 'vitest'
import { Authenticator, type SaslSettings, AuthenticationFailures } from '../../src/index.ts'
import { FakeImage } from '../fake-image.ts'
import { type Harness, harness, type TestClient } from '../harness.ts'

const SETTINGS: SaslSettings = {
  listener: 'CLIENTS',
  mechanisms: ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER'],
  plainUsers: new Map([['alice', 'alice-secret']]),
  firstUsers: new Map([['SCRAM-SHA-512', { name: 'admin', password: 'admin-secret' }]]),
  verifyToken: async (token) => {
    if (token !== 'good') throw new Error('"exp" claim timestamp check failed')
    return { name: 'carol', expiresAtMs: 1_700_000_060_000 }
  },
  sessionMs: new Map([['PLAIN', 10_000]]),
  failureDelayMs: 100,
  maxRequestBytes: 524_288,
}
const VERSIONS = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
const GROUPS = { statesFilter: [], typesFilter: [] }

function secured(change: Partial<SaslSettings> = {}, image = clusterOf({ bob: BOB })): Harness {
  return harness({
    security: (broker) => ({
      streams: broker.world.streams,
      authenticator: new Authenticator(broker.world, { ...SETTINGS, ...change }, () => image),
      certificates: { principalName: () => null },
      authenticationFailures: new AuthenticationFailures(broker.world),
    }),
  })
}

/** Builds cluster metadata that contains these SCRAM-SHA-256 users. */
function clusterOf(users: Readonly<Record<string, ScramCredential>>, secret: string | null = 'secret'): FakeImage {
  const image = new FakeImage()
  for (const [user, stored] of Object.entries(users))
    image.scramUsers.set(user, new Map<ScramMechanism, ScramCredential>([['SCRAM-SHA-256', stored]]))
  if (secret !== null) image.table('loginSecret').set('', { secret })
  return image
}

function hmac(digest: string, key: Uint8Array, text: string): Buffer {
  return createHmac(digest, key).update(text).digest()
}

function credential(password: string, digest: string, bytes: number, salt = Buffer.from('salt')): ScramCredential {
  const salted = pbkdf2Sync(password, salt, 5000, bytes, digest)
  const storedKey = createHash(digest)
    .update(hmac(digest, salted, 'Client Key'))
    .digest()
  return { salt, storedKey, serverKey: hmac(digest, salted, 'Server Key'), iterations: 5000 }
}

const BOB = credential('bob-secret', 'sha256', 32)

function handshake(client: TestClient, mechanism: string, version = 1): number {
  return client.ask(SaslHandshakeApi, version, { mechanism }).errorCode
}

function authenticate(client: TestClient, message: string | Uint8Array): SaslAuthenticateResponse {
  return client.ask(SaslAuthenticateApi, 2, { authBytes: Buffer.from(message as string) }, 200)
}

interface ScramAttempt {
  readonly digest: 'sha256' | 'sha512'
  readonly user: string
  readonly password: string
  /** Chooses the nonce of the final message. By default it repeats the challenge's nonce. */
  readonly repeat?: (nonce: string) => string
}

/** A SCRAM client written from RFC 5802. Returns the final response and the preceding challenge. */
function scram(client: TestClient, { digest, user, password, repeat = (nonce) => nonce }: ScramAttempt) {
  expect(handshake(client, digest === 'sha256' ? 'SCRAM-SHA-256' : 'SCRAM-SHA-512')).toBe(0)
  const first = `n=${user},r=client-nonce`
  const challenge = Buffer.from(authenticate(client, `n,,${first}`).authBytes).toString()
  const [, nonce = '', salt = '', iterations = ''] = /^r=([^,]*),s=([^,]*),i=(\d+)$/.exec(challenge) ?? []
  expect(nonce.startsWith('client-nonce')).toBe(true)
  const bytes = digest === 'sha256' ? 32 : 64
  const salted = pbkdf2Sync(password, Buffer.from(salt, 'base64'), Number(iterations), bytes, digest)
  const clientKey = hmac(digest, salted, 'Client Key')
  const last = `c=biws,r=${repeat(nonce)}`
  const covered = `${first},${challenge},${last}`
  const signature = hmac(digest, createHash(digest).update(clientKey).digest(), covered)
  const proof = Buffer.from(clientKey.map((byte, at) => byte ^ (signature[at] as number)))
  const response = authenticate(client, `${last},p=${proof.toString('base64')}`)
  const serverSignature = hmac(digest, hmac(digest, salted, 'Server Key'), covered).toString('base64')
  return {
    response,
    salt,
    iterations,
    isServerRight: Buffer.from(response.authBytes).toString() === `v=${serverSignature}`,
  }
}

describe('a client that has not logged in', () => {
  test('gets an answer to ApiVersions and is disconnected with any other request', () => {
    const { world, connect } = secured()
    const client = connect()
    expect(client.ask(ApiVersionsApi, 4, VERSIONS).errorCode).toBe(0)
    client.send(ListGroupsApi, 5, GROUPS)
    expect(client.receive()).toEqual([])
    expect(client.end.closedByServer).toBe(true)
    expect(world.log.lines.at(-1)).toMatchObject({ fields: { reason: 'the client did not authenticate' } })
  })

  test('gets ILLEGAL_SASL_STATE for ApiVersions after its handshake, unlike a client that logs in again', () => {
    const { connect } = secured()
    const [early, late] = [connect(), connect()]
    handshake(early, 'PLAIN')
    expect(early.ask(ApiVersionsApi, 4, VERSIONS).errorCode).toBe(ErrorCode.ILLEGAL_SASL_STATE)
    handshake(late, 'PLAIN')
    authenticate(late, '\0alice\0alice-secret')
    handshake(late, 'PLAIN')
    expect(late.ask(ApiVersionsApi, 4, VERSIONS).errorCode).toBe(0)
    expect([early.end.closedByServer, late.end.closedByServer]).toEqual([true, false])
  })

  test('is disconnected after 30 seconds, and with a request above sasl.server.max.receive.size', () => {
    const { world, connect } = secured()
    const [idle, large] = [connect(), connect()]
    const length = Buffer.alloc(4)
    length.writeInt32BE(524_289)
    large.end.send(length)
    world.time.turn()
    expect([idle, large].map(({ end }) => end.closedByServer)).toEqual([false, true])
    world.time.pass(32_000)
    expect(idle.end.closedByServer).toBe(true)
  })

  test('can continue to authenticate after the node was paused for a minute', () => {
    const { world, connect } = secured()
    const client = connect()
    expect(handshake(client, 'PLAIN')).toBe(0)
    world.time.sleep(60_000)
    world.time.pass(1)
    expect(client.end.closedByServer).toBe(false)
    expect(authenticate(client, '\0alice\0alice-secret').errorCode).toBe(0)
  })

  test('learns the mechanisms of the listener when it asks for Kerberos', () => {
    const { world, connect } = secured()
    const client = connect()
    const response = client.ask(SaslHandshakeApi, 1, { mechanism: 'GSSAPI' })
    expect(response).toEqual({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms: SETTINGS.mechanisms })
    world.time.turn()
    expect(client.end.closedByServer).toBe(true)
    expect(JSON.stringify(world.log.lines)).toContain('Kerberos is not supported')
  })
})

test('PLAIN accepts the right password, and serves every request afterwards', () => {
  const { connect } = secured()
  const client = connect()
  expect(handshake(client, 'PLAIN')).toBe(0)
  expect(authenticate(client, '\0alice\0alice-secret')).toMatchObject({ errorCode: 0, sessionLifetimeMs: 10_000 })
  expect(client.ask(ListGroupsApi, 5, GROUPS).errorCode).toBe(0)
})

test('a client logs in at an isolated broker, and learns the other brokers', () => {
  const { broker, world, connect } = secured()
  broker.failures.isolation = 'certain'
  world.time.pass(1_000)
  const client = connect()
  expect([handshake(client, 'PLAIN'), authenticate(client, '\0alice\0alice-secret').errorCode]).toEqual([0, 0])
  const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
  expect(client.ask(MetadataApi, 9, { topics: [], allowAutoTopicCreation: false, ...operations }).brokers).toBeDefined()
})

test('a client of SCRAM and the node prove to each other that they know the password', () => {
  const { connect } = secured()
  const bob = scram(connect(), { digest: 'sha256', user: 'bob', password: 'bob-secret' })
  expect([bob.response.errorCode, bob.isServerRight, bob.iterations]).toEqual([0, true, '5000'])
  // This bootstrap user exists only in the node's settings.
  const admin = scram(connect(), { digest: 'sha512', user: 'admin', password: 'admin-secret' })
  expect([admin.response.errorCode, admin.isServerRight]).toEqual([0, true])
})

test.each([
  ['accepts the nonce with the part of the client twice, as librdkafka before 2.6.1 sends it', 'client-nonce', 0],
  ['refuses a nonce with anything else in front', 'another-nonce', ErrorCode.SASL_AUTHENTICATION_FAILED],
])('SCRAM %s', (_, prefix, errorCode) => {
  const bob = { digest: 'sha256', user: 'bob', password: 'bob-secret' } as const
  const { response } = scram(secured().connect(), { ...bob, repeat: (nonce) => prefix + nonce })
  expect(response.errorCode).toBe(errorCode)
})

test('an unknown user and a wrong password get the same messages, the same delay and a stable salt', () => {
  const { world, connect } = secured()
  const attempt = (user: string) => {
    const started = world.time.nowUs
    const { response, salt, iterations } = scram(connect(), { digest: 'sha512', user, password: 'wrong' })
    return { response, salt, iterations, tookMs: (world.time.nowUs - started) / 1000 }
  }
  const [known, unknown, again] = [attempt('admin'), attempt('nobody'), attempt('nobody')]
  expect(known.response.errorCode).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
  expect(known.tookMs).toBeGreaterThanOrEqual(100)
  expect({ ...unknown, salt: '' }).toEqual({ ...known, salt: '' })
  expect(again.salt).toBe(unknown.salt)
  expect(unknown.salt.length).toBe(known.salt.length)
  expect(unknown.salt).not.toBe(known.salt)
})

describe('the challenge for an unknown user', () => {
  /** Returns the salt and iteration count of the node's challenge for each user name. */
  const challenges = ({ connect }: Harness, users: readonly string[]) =>
    users.map((user) => {
      const { salt, iterations } = scram(connect(), { digest: 'sha256', user, password: 'wrong' })
      return `${salt} ${iterations}`
    })
  const names = Array.from({ length: 8 }, (_, at) => `nobody-${at}`)

  test('is the same on all nodes and after a restart, but differs between clusters', () => {
    const [one, other] = [challenges(secured(), names), challenges(secured(), names)]
    expect(other).toEqual(one)
    const elsewhere = challenges(secured({}, clusterOf({ bob: BOB }, 'another secret')), names)
    expect(elsewhere.filter((challenge) => one.includes(challenge))).toEqual([])
  })

  test('cannot be computed from the cluster id before the node knows the secret', () => {
    const [one, other] = [1, 2].map(() => challenges(secured({}, clusterOf({ bob: BOB }, null)), names))
    expect(other?.filter((challenge) => one?.includes(challenge))).toEqual([])
  })

  test('resembles the challenges of real users, whichever tool created them', () => {
    const text = Buffer.from('1k7qfh3v0lz9m2x8c4b6n5a1s')
    const byTool = credential('secret', 'sha256', 32, text)
    const parametersOf = (challenge: string): string => {
      const [salt = '', iterations] = challenge.split(' ')
      const bytes = Buffer.from(salt, 'base64')
      return /^[0-9a-z]{20,26}$/.test(bytes.toString('latin1')) ? `text ${iterations}` : `${bytes.length} ${iterations}`
    }
    const looks = (users: Readonly<Record<string, ScramCredential>>): Set<string> =>
      new Set(challenges(secured({}, clusterOf(users)), names).map(parametersOf))
    expect(looks({})).toEqual(new Set(['32 4096']))
    expect(looks({ ann: byTool })).toEqual(new Set(['text 5000']))
    expect(looks({ ann: byTool, bob: BOB })).toEqual(new Set(['text 5000', '4 5000']))
  })

  test('also applies to the bootstrap user, who can still log in after other users are created', () => {
    const admin = { name: 'admin', password: 'admin-secret' }
    const image = clusterOf({})
    const { connect } = secured({ firstUsers: new Map([['SCRAM-SHA-256', admin]]) }, image)
    const logIn = () => scram(connect(), { digest: 'sha256', user: admin.name, password: admin.password })
    expect(logIn()).toMatchObject({ isServerRight: true, iterations: '4096' })
    image.scramUsers.set('bob', new Map<ScramMechanism, ScramCredential>([['SCRAM-SHA-256', BOB]]))
    expect(logIn()).toMatchObject({ isServerRight: true, iterations: '5000' })
  })
})

test('a password in the properties file stops working once the cluster has stored any credential for the user', () => {
  const image = clusterOf({})
  const { connect } = secured({}, image)
  const logIn = () => scram(connect(), { digest: 'sha512', user: 'admin', password: 'admin-secret' }).isServerRight
  expect(logIn()).toBe(true)
  image.scramUsers.set('admin', new Map<ScramMechanism, ScramCredential>([['SCRAM-SHA-256', BOB]]))
  expect(logIn()).toBe(false)
  image.scramUsers.delete('admin')
  image.table('removedUser').set('admin', {})
  expect(logIn()).toBe(false)
})

test.each([
  ['PLAIN', ['\0alice\0wrong']],
  ['PLAIN', ['\0nobody\0alice-secret']],
  ['PLAIN', ['root\0alice\0alice-secret']],
  ['PLAIN', ['alice']],
  ['SCRAM-SHA-256', ['n,a=root,n=bob,r=x']],
  ['SCRAM-SHA-256', ['p=tls-unique,,n=bob,r=x']],
  ['SCRAM-SHA-256', ['n,,n=bob,r=x', 'c=biws,r=x,p=AAAA']],
  ['OAUTHBEARER', ['n,,\x01auth=Bearer bad\x01\x01', '\x01']],
  ['OAUTHBEARER', ['n,a=root,\x01auth=Bearer good\x01\x01', '\x01']],
])('%s refuses %j and then closes the connection', async (mechanism, messages) => {
  const { world, connect } = secured()
  const client = connect()
  handshake(client, mechanism)
  for (const message of messages) {
    client.send(SaslAuthenticateApi, 2, { authBytes: Buffer.from(message) })
    world.time.turn()
    await new Promise(setImmediate)
  }
  world.time.pass(100)
  const [last] = client.receive().slice(-1) as { value: SaslAuthenticateResponse }[]
  expect(last?.value).toMatchObject({
    errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED,
    errorMessage: `Authentication failed: ${mechanism} with invalid credentials`,
  })
  expect(client.end.closedByServer).toBe(true)
})

test('a token logs in until it expires', async () => {
  const { world, connect } = secured()
  const client = connect()
  handshake(client, 'OAUTHBEARER')
  client.send(SaslAuthenticateApi, 2, { authBytes: Buffer.from('n,,\x01auth=Bearer good\x01\x01') })
  world.time.turn()
  await new Promise(setImmediate)
  const [answer] = client.receive() as { value: SaslAuthenticateResponse }[]
  expect(answer?.value.errorCode).toBe(0)
  expect(answer?.value.sessionLifetimeMs).toBeGreaterThan(59_000)
  expect(answer?.value.sessionLifetimeMs).toBeLessThanOrEqual(60_000)
})

test('requests that follow a login wait until it is checked', async () => {
  const client = secured().connect()
  handshake(client, 'OAUTHBEARER')
  client.send(SaslAuthenticateApi, 2, { authBytes: Buffer.from('n,,\x01auth=Bearer good\x01\x01') })
  client.send(ListGroupsApi, 5, GROUPS)
  await new Promise(setImmediate)
  expect(client.receive()).toMatchObject([{ value: { errorCode: 0 } }, { value: { errorCode: 0 } }])
})

describe('a SASL session with a limited lifetime', () => {
  function loggedIn() {
    const { world, connect } = secured()
    const client = connect()
    handshake(client, 'PLAIN')
    authenticate(client, '\0alice\0alice-secret')
    return { world, client }
  }

  test('can be renewed on the same connection, also when it has expired', () => {
    const { world, client } = loggedIn()
    world.time.pass(10_001)
    handshake(client, 'PLAIN')
    expect(authenticate(client, '\0alice\0alice-secret')).toMatchObject({ errorCode: 0, sessionLifetimeMs: 10_000 })
    world.time.pass(9_000)
    expect(client.ask(ListGroupsApi, 5, GROUPS).errorCode).toBe(0)
  })

  test('closes the connection when a request arrives after it has expired', () => {
    const { world, client } = loggedIn()
    world.time.pass(10_001)
    client.send(ListGroupsApi, 5, GROUPS)
    expect(client.receive()).toEqual([])
    expect(client.end.closedByServer).toBe(true)
  })

  test('is valid for requests that arrived before its end and were held back', () => {
    const { world, client } = loggedIn()
    client.end.stalled = true
    client.ask(ListGroupsApi, 5, GROUPS)
    client.end.handler?.data(client.frame(ListGroupsApi, 5, GROUPS))
    world.time.pass(10_001)
    client.end.drain()
    expect(client.receive()).toHaveLength(1)
  })

  test('cannot be renewed by another user or with another mechanism', () => {
    const { client } = loggedIn()
    expect(handshake(client, 'SCRAM-SHA-256')).toBe(ErrorCode.ILLEGAL_SASL_STATE)
    const other = secured({ plainUsers: new Map([...SETTINGS.plainUsers, ['eve', 'eve-secret']]) }).connect()
    handshake(other, 'PLAIN')
    authenticate(other, '\0alice\0alice-secret')
    handshake(other, 'PLAIN')
    expect(authenticate(other, '\0eve\0eve-secret').errorCode).toBe(ErrorCode.SASL_AUTHENTICATION_FAILED)
  })
})

test('after a handshake of version 0 the messages have no header, as older clients send them', () => {
  const { world, connect } = secured()
  const client = connect()
  expect(handshake(client, 'PLAIN', 0)).toBe(0)
  const message = Buffer.from('\0alice\0alice-secret')
  const length = Buffer.alloc(4)
  length.writeInt32BE(message.length)
  client.end.send(Buffer.concat([length, message]))
  world.time.turn()
  expect(client.end.takeFrames().map(({ length: bytes }) => bytes)).toEqual([0])
  expect(client.ask(ListGroupsApi, 5, GROUPS).errorCode).toBe(0)
})

describe('a client that fails to log in all the time', () => {
  /** Connects and sends a wrong password. Returns true if the node closed the connection before the login began. */
  const isTurnedAway = ({ world, connect }: Harness): boolean => {
    const client = connect()
    world.time.turn()
    if (client.end.closedByServer) return true
    client.send(SaslHandshakeApi, 1, { mechanism: 'PLAIN' })
    client.send(SaslAuthenticateApi, 2, { authBytes: Buffer.from('\0alice\0wrong') })
    world.time.pass(0)
    return false
  }

  test('has a few lines in the log and one summary', () => {
    const node = secured()
    for (let second = 0; second < 10; second++) {
      for (let i = 0; i < 50; i++) expect(isTurnedAway(node)).toBe(false)
      node.world.time.pass(1_000)
    }
    const lines = node.world.log.lines.filter(({ level }) => level === 'warn')
    expect(lines).toHaveLength(6)
    expect(lines[0]).toMatchObject({
      event: 'authentication failed',
      fields: { user: 'alice', reason: 'wrong password' },
    })
    expect(lines[5]).toMatchObject({
      event: '500 authentication attempts failed in 10 seconds',
      fields: { count: 500 },
    })
  })

  test('can try fifty times a second, and its other connections are closed', () => {
    const node = secured()
    const attempts = Array.from({ length: 1000 }, () => isTurnedAway(node))
    expect(attempts.indexOf(true)).toBe(51)
    expect(attempts.slice(51)).not.toContain(false)
    node.world.time.pass(500)
    const later = Array.from({ length: 1000 }, () => isTurnedAway(node))
    expect(later.filter((isClosed) => !isClosed)).toHaveLength(25)
    node.world.time.pass(9_500)
    const fields = { count: 76, closedConnections: 1924 }
    expect(node.world.log.lines.at(-1)).toMatchObject({
      event: '76 authentication attempts failed in 10 seconds',
      fields,
    })
    expect(isTurnedAway(node)).toBe(false)
  })
})
