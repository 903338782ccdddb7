import { ErrorCode, LIMITS } from '@millrace/base'
import { FetchApi, OffsetCommitApi, ProduceApi } from '@millrace/protocol'
import { expect, it } from 'vitest'
import { firstError } from '../../src/error-response.ts'
import { WriteTimes } from '../../src/traffic/write-times.ts'
import type { FakeReplica } from '../fake-replica.ts'
import { batch, fetchRequest, harness, produceRequest } from '../harness.ts'

function node() {
  const { broker, world, server, connect } = harness()
  const [replica] = broker.topic('t') as [FakeReplica]
  const client = connect()
  const write = (topic = 't', value = 'a') => client.ask(ProduceApi, 9, produceRequest(topic, batch([value])))
  const logged = (text: string) => world.log.lines.filter(({ event }) => event === text).map(({ fields }) => fields)
  return { broker, time: world.time, server, replica, client, write, logged }
}

it.each([
  ['a commit', { storedUs: 30 }, 0, [10, 0, 20, 80]],
  ['a transaction', { verifiedUs: 50, storedUs: 110 }, 0, [10, 40, 60, 0]],
  ['a timeout on one of two disks', { storedUs: 30, unstored: 1 }, 0, [10, 0, 100, 0]],
  ['a lagging event loop', { storedUs: 30 }, 50, [60, 0, 10, 40]],
])('the phases of %s add up to its duration', (_, progress, lagUs, expected) => {
  const times = Object.assign(new WriteTimes(0), { submittedUs: 10, ...progress })
  times.finish(110, { shareOf: () => lagUs })
  expect([times.eventLoopUs, times.transactionUs, times.diskUs, times.followersUs]).toEqual(expected)
})

it('slow writes are logged at a limited rate, and leave the recent activity after half a minute', () => {
  const { time, server, replica, client, logged } = node()
  replica.hasNoFollowers = false
  for (let count = 0; count < 3; count++) {
    client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { timeoutMs: 30_000 }))
    time.pass(2_000)
    replica.replicate()
    client.receive()
  }
  expect(logged('slow request')).toMatchObject([
    { api: 'Produce', clientId: 'test', topic: 't', ms: 2000, followersMs: 2000 },
  ])
  expect(server.activity.describe().phases.followers).toEqual({ count: 3, slow: 3, meanMs: 2000 })
  time.pass(31_000)
  expect(server.activity.describe()).toMatchObject({ phases: { followers: { count: 0 } }, clients: [], traffic: [] })
  expect(server.traffic.latencies.phases.followers.count).toBe(3)
})

it('a fetch that waits for records is not slow', () => {
  const { client, server, logged } = node()
  client.ask(FetchApi, 12, fetchRequest([{ topic: 't' }], { maxWaitMs: 3_000 }), 4_000)
  expect(server.traffic.latencies.apis.get('Fetch')?.durations.countUpTo(500)).toBe(1)
  expect(logged('slow request')).toEqual([])
})

it.each([-1, 1, 0])('a write with acks=%i that its replica rejects is counted once, and logged', (acks) => {
  const { time, server, replica, client, logged } = node()
  replica.appendError = ErrorCode.KAFKA_STORAGE_ERROR
  client.send(ProduceApi, 9, produceRequest('t', batch(['a']), { acks }))
  time.pass(10)
  const rejection = { clientId: 'test', topic: 't', error: 'KAFKA_STORAGE_ERROR' }
  expect(server.activity.describe().rejected).toMatchObject([{ ...rejection, batches: 1 }])
  expect(logged('rejected a write')).toMatchObject([rejection])
  expect(server.traffic.rejections.beforeAppend).toBe(0)
})

it('responses are counted by their first error', () => {
  const { server, client, write } = node()
  write()
  write('missing')
  client.ask(FetchApi, 12, fetchRequest([{ topic: 't' }, { topic: 'missing' }]))
  for (const api of ['Produce', 'Fetch'])
    expect(server.traffic.latencies.apis.get(api)?.errors).toEqual(new Map([[ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 1]]))
  const topics = [[0], [0, 27, 3]].map((codes) => ({ partitions: codes.map((errorCode) => ({ errorCode })) }))
  expect(firstError(OffsetCommitApi, { topics })).toBe(27)
})

it('only reads of files count as disk traffic', () => {
  const { server, replica, client, write } = node()
  write()
  for (replica.readsFromDisk of [true, false]) client.ask(FetchApi, 12, fetchRequest([{ topic: 't' }]))
  const { length } = batch(['a'])
  expect(server.activity.describe().traffic).toMatchObject([
    { bytesIn: length, bytesOut: 2 * length, fileBytesOut: length },
  ])
})

it('a client is reported for as long as one throttle time lasts', () => {
  const { broker, time, server, write } = node()
  broker.image.limit({ user: 'ANONYMOUS' }, { producer_byte_rate: 100 })
  write('t', 'v'.repeat(20_000))
  time.pass(90_000)
  const { clients, quotas, spanMs } = server.activity.describe()
  expect(clients).toMatchObject([{ clientId: 'test', requests: 0, throttledMs: spanMs }])
  expect(quotas).toEqual([{ quota: 'producer_byte_rate', user: 'ANONYMOUS', clientId: null, limit: 100 }])
})

it('many quiet pairs of a client and a topic do not displace a busy one', () => {
  const { broker, server, client, write } = node()
  const topics = Array.from({ length: 30 }, (_, at) => `t${at}`)
  for (const topic of topics) broker.topic(topic)
  write('t', 'v'.repeat(20_000))
  for (let id = 0; id < 60; id++) {
    client.clientId = `quiet-${id}`
    for (const topic of topics) write(topic)
  }
  const { traffic } = server.activity.describe()
  expect(traffic.length).toBeLessThanOrEqual(LIMITS.trafficClientTopics)
  expect(traffic).toContainEqual(expect.objectContaining({ clientId: 'test', topic: 't' }))
})
