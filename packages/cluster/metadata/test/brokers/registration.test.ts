import { ErrorCode } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { createControllerMachine, createImage, encodeBatch, loginSecret, NEWEST_LEVEL } from '../../src/index.ts'
import type { RegisterBroker } from '../../src/index.ts'
import { directory, Harness } from '../harness.ts'
import { SeededRandom } from '../../../runtime/src/random.ts'

const peer = { name: 'PEER', host: 'h', port: 9000, securityProtocol: 'PLAINTEXT' }

describe('a registration', () => {
  test('repeated by the same incarnation changes nothing and returns its epoch', () => {
    const cluster = new Harness()
    const registration = cluster.registration(1)
    const epoch = cluster.register(1, registration)
    cluster.heartbeat(1)
    expect(cluster.ask({ kind: 'registerBroker', ...registration, previousIsLive: true })).toMatchObject({
      error: 0,
      brokerEpoch: epoch,
    })
    expect(cluster.records).toEqual([])
    expect(cluster.image.brokers.get(1)?.fenced).toBe(false)
  })

  test('is refused for another incarnation while the registered one is alive', () => {
    const cluster = new Harness().start(1)
    const answer = cluster.ask({ kind: 'registerBroker', ...cluster.registration(1), previousIsLive: true })
    expect(answer).toMatchObject({ error: ErrorCode.DUPLICATE_BROKER_REGISTRATION, brokerEpoch: null })
    expect(cluster.records).toEqual([])
  })

  test('stores rack, endpoints, directories and flush mode', () => {
    const cluster = new Harness()
    const client = { name: 'PLAINTEXT', host: 'b1', port: 9092, securityProtocol: 'PLAINTEXT' }
    cluster.register(1, { rack: 'r', endpoints: [client, peer], flushMode: 'pagecache' })
    expect(cluster.image.brokers.get(1)).toMatchObject({
      id: 1,
      epoch: cluster.index,
      rack: 'r',
      endpoints: [client, peer],
      directories: [directory(1)],
      flushMode: 'pagecache',
      protocolVersion: NEWEST_LEVEL,
    })
  })

  test.each<[string, Partial<RegisterBroker>]>([
    ['a negative id', { brokerId: -1 }],
    ['an invalid incarnation id', { incarnationId: 'x' }],
    ['no directory', { directories: [] }],
    ['an invalid directory id', { directories: ['x'] }],
    ['a directory twice', { directories: [directory(1), directory(1)] }],
    ["another broker's directory", { directories: [directory(2)] }],
    ['no endpoint for other nodes', { endpoints: [{ ...peer, name: 'PLAINTEXT' }] }],
    ['an endpoint without port', { endpoints: [peer, { ...peer, name: 'X', port: 0 }] }],
    ['an endpoint with too large a port', { endpoints: [peer, { ...peer, name: 'X', port: 65536 }] }],
    ['an endpoint without host', { endpoints: [{ ...peer, host: '' }] }],
    ['a rack that is too long', { rack: 'x'.repeat(40_000) }],
    ['too many endpoints', { endpoints: Array.from({ length: 1000 }, () => peer) }],
    ['a protocol version that is not supported', { protocolVersion: 0 }],
    ['an invalid protocol version', { protocolVersion: 2 ** 31 }],
  ])('is refused with %s', (_, wrong) => {
    const cluster = new Harness().start(2)
    const answer = cluster.ask({ kind: 'registerBroker', ...cluster.registration(1), ...wrong })
    expect(answer.error).toBe(ErrorCode.INVALID_REGISTRATION)
    expect(answer.message).not.toBe('')
    expect(cluster.records).toEqual([])
  })
})

describe('a heartbeat', () => {
  test('unfences the broker when it has applied its own registration', () => {
    const cluster = new Harness()
    const epoch = cluster.register(1)
    expect(cluster.heartbeat(1, { appliedIndex: epoch - 1 }).fenced).toBe(true)
    expect(cluster.heartbeat(1, { appliedIndex: epoch }).fenced).toBe(false)
  })

  test('without a request changes nothing', () => {
    const cluster = new Harness().start(1)
    cluster.heartbeat(1)
    expect(cluster.records).toEqual([])
  })

  test('keeps a broker fenced that asks for it', () => {
    const cluster = new Harness()
    cluster.register(1)
    expect(cluster.heartbeat(1, { wantFence: true }).fenced).toBe(true)
    expect(cluster.records).toEqual([])
    expect(cluster.heartbeat(1).fenced).toBe(false)
  })

  test('is refused from an unknown broker or an old incarnation', () => {
    const cluster = new Harness().start(1)
    expect(cluster.heartbeat(9).error).toBe(ErrorCode.BROKER_ID_NOT_REGISTERED)
    expect(cluster.heartbeat(1, { brokerEpoch: 1 }).error).toBe(ErrorCode.STALE_BROKER_EPOCH)
  })
})

describe('producer ids', () => {
  test('are given only to the registered incarnation', () => {
    const cluster = new Harness().start(1)
    const ask = (brokerEpoch: number) => cluster.ask({ kind: 'allocateProducerIds', brokerId: 1, brokerEpoch })
    expect(ask(cluster.epoch(1))).toMatchObject({ error: 0, first: 0, count: 1000 })
    expect(ask(cluster.epoch(1))).toMatchObject({ error: 0, first: 1000, count: 1000 })
    expect(ask(1)).toMatchObject({ error: ErrorCode.STALE_BROKER_EPOCH, count: 0 })
  })
})

describe('a cluster', () => {
  test('is created once, with one id', () => {
    const cluster = new Harness()
    expect(cluster.image.clusterId).toBe('harness')
    expect(cluster.ask({ kind: 'formCluster', clusterId: 'harness' }).error).toBe(0)
    expect(cluster.records).toEqual([])
    expect(cluster.ask({ kind: 'formCluster', clusterId: 'other' }).error).toBe(ErrorCode.INCONSISTENT_CLUSTER_ID)
    expect(cluster.image.finalizedLevel).toBe(NEWEST_LEVEL)
  })

  test('has one secret for logins, which no client can read or change', () => {
    const cluster = new Harness().start(1)
    const secret = loginSecret(cluster.committed)
    expect(secret).toMatch(/^[\w-]{22}$/)
    const [answer] = cluster.ask({
      kind: 'alterConfigs',
      resources: [{ kind: 4, name: 'logins', configs: [{ name: 'login.secret', value: 'known' }] }],
      validateOnly: false,
    })
    expect(answer?.error).toBe(ErrorCode.INVALID_REQUEST)
    cluster.ask({ kind: 'formCluster', clusterId: 'harness' })
    const restarted = createImage()
    restarted.load(cluster.index, cluster.committed.snapshot())
    expect([loginSecret(cluster.committed), loginSecret(restarted)]).toEqual([secret, secret])
  })

  test('created by an older release gets the secret from its first upgraded controller', () => {
    const image = createImage()
    image.apply(1, encodeBatch([{ name: 'cluster', value: { clusterId: 'old' } }]))
    expect(loginSecret(image)).toBeNull()
    const machine = createControllerMachine({ random: new SeededRandom('1'), properties: new Map() }, image)
    const { records, response } = machine.handle({ kind: 'formCluster', clusterId: 'old' }, 0)
    expect(response.error).toBe(0)
    image.apply(2, encodeBatch(records))
    expect(loginSecret(image)).not.toBeNull()
  })
})
