import { ErrorCode } from '@millrace/base'
import { CreateTopicsApi, FetchApi, HeartbeatApi, MetadataApi, ProduceApi } from '@millrace/protocol'
import { encodeToBytes } from '@millrace/codec'
import { describe, expect, it } from 'vitest'
import { batch, fetchedPartitions, fetchRequest, fill, type Harness, harness, produceRequest } from '../harness.ts'

const METADATA = { topics: [], allowAutoTopicCreation: false, includeTopicAuthorizedOperations: false }
const KILOBYTES_20 = batch(['v'.repeat(20_000)])

function node(): Harness {
  const created = harness()
  created.broker.topic('t')
  return created
}

/** Sends a request and returns how long the broker leaves it unanswered. */
function delayMs({ world }: Harness, client: ReturnType<Harness['connect']>): number {
  client.send(MetadataApi, 12, { ...METADATA, includeClusterAuthorizedOperations: false })
  for (let waitedMs = 0; waitedMs < 60_000; waitedMs += 10) {
    if (client.receive().length > 0) return waitedMs
    world.time.pass(10)
    client.end.deliver()
  }
  return Infinity
}

describe('a producer', () => {
  it('is answered at once when it exceeds its quota, and its next request is served after the throttle time', () => {
    const one = node()
    one.broker.image.limit({ user: 'ANONYMOUS' }, { producer_byte_rate: 1000 })
    const client = one.connect()
    const { responses, throttleTimeMs } = client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20))
    expect(responses[0]?.partitionResponses[0]).toMatchObject({ errorCode: ErrorCode.NONE, baseOffset: 0 })
    // 20 KB in ten seconds is twice the quota, so the client is throttled for another ten seconds.
    expect(throttleTimeMs).toBeGreaterThan(10_000)
    expect(throttleTimeMs).toBeLessThan(10_500)
    const delay = delayMs(one, client)
    expect(delay).toBeGreaterThan(throttleTimeMs - 100)
    expect(delay).toBeLessThan(throttleTimeMs + 100)
  })

  it('is answered even if a tiny quota gives a throttle time too large for the response', () => {
    const one = node()
    one.broker.image.limit({ user: 'ANONYMOUS' }, { producer_byte_rate: 1 })
    const large = Buffer.concat([batch(['a']), new Uint8Array(4 * 1024 * 1024)])
    const { responses, throttleTimeMs } = one.connect().ask(ProduceApi, 9, produceRequest('t', large))
    expect(responses[0]?.partitionResponses[0]?.errorCode).toBe(ErrorCode.NONE)
    expect(throttleTimeMs).toBe(2 ** 31 - 1)
  })

  it('has its pipelined batches held back while it is throttled', () => {
    const one = node()
    one.broker.image.limit({ clientId: 'test' }, { producer_byte_rate: 1000 })
    const client = one.connect()
    for (let i = 0; i < 3; i++) client.send(ProduceApi, 9, produceRequest('t', KILOBYTES_20))
    one.world.time.pass(1000)
    expect(client.receive()).toHaveLength(1)
    one.world.time.pass(60_000)
    client.end.deliver()
    expect(client.receive()).toHaveLength(1)
  })

  it('without acknowledgements is throttled too', () => {
    const one = node()
    one.broker.image.limit({ clientId: null }, { producer_byte_rate: 1000 })
    const client = one.connect()
    client.send(ProduceApi, 9, produceRequest('t', KILOBYTES_20, { acks: 0 }))
    client.forgetFirst()
    expect(delayMs(one, client)).toBeGreaterThan(9_000)
  })

  it('shares a quota for its user with the other connections of that user', () => {
    const one = node()
    one.broker.image.limit({ user: null }, { producer_byte_rate: 1000 })
    one.connect().ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20))
    const { throttleTimeMs } = one.connect().ask(ProduceApi, 9, produceRequest('t', batch(['v'])))
    expect(throttleTimeMs).toBeGreaterThan(10_000)
  })

  it('is not throttled without a quota, nor after its quota was removed', () => {
    const one = node()
    const client = one.connect()
    expect(client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20)).throttleTimeMs).toBe(0)
    one.broker.image.limit({ user: 'somebody' }, { producer_byte_rate: 1 })
    expect(client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20)).throttleTimeMs).toBe(0)
    one.broker.image.limit({ clientId: 'test' }, { producer_byte_rate: 4000 })
    expect(client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20)).throttleTimeMs).toBe(0)
    one.broker.image.quotas = new Map()
    expect(client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20)).throttleTimeMs).toBe(0)
  })
})

describe('a consumer', () => {
  const positions = (offset: number) => [{ topic: 't', offset }]

  it('gets an empty answer when it exceeds its quota, and the records after the throttle time', () => {
    const one = node()
    fill(one.connect(), 't', 30, 1000)
    one.broker.image.limit({ user: null }, { consumer_byte_rate: 2000 })
    const client = one.connect()
    const first = client.ask(FetchApi, 11, fetchRequest(positions(0), { sessionEpoch: 0 }))
    expect(first.throttleTimeMs).toBe(0)
    const { sessionId } = first
    // The response holds at most ten seconds' worth of the quota.
    const bytes = fetchedPartitions(first)[0]?.records?.length ?? 0
    expect(bytes).toBeGreaterThan(15_000)
    expect(bytes).toBeLessThanOrEqual(20_000)
    const second = client.ask(FetchApi, 11, fetchRequest(positions(18), { sessionId, sessionEpoch: 1 }))
    expect(second).toMatchObject({ errorCode: ErrorCode.NONE, sessionId, responses: [] })
    expect(second.throttleTimeMs).toBeGreaterThan(1000)
    one.world.time.pass(second.throttleTimeMs + 20)
    one.world.time.pass(10_000)
    const third = client.ask(FetchApi, 11, fetchRequest([], { sessionId, sessionEpoch: 2 }))
    expect(third.throttleTimeMs).toBe(0)
    expect(fetchedPartitions(third)[0]?.records?.length).toBeGreaterThan(10_000)
  })

  it('gets a batch that is larger than the quota of all windows, and then has to wait', () => {
    const one = node()
    one.connect().ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20))
    one.broker.image.limit({ user: null }, { consumer_byte_rate: 1000 })
    const answer = one.connect().ask(FetchApi, 11, fetchRequest(positions(0)))
    expect(fetchedPartitions(answer)[0]?.records?.length).toBeGreaterThan(20_000)
    expect(answer.throttleTimeMs).toBeGreaterThan(10_000)
  })
})

it('a client has to wait when the controller says so', () => {
  const one = node()
  const topics = [{ name: 'new', errorCode: ErrorCode.THROTTLING_QUOTA_EXCEEDED, errorMessage: 'wait' }]
  const response = topics.map((topic) => ({
    ...topic,
    topicId: 'AAAAAAAAAAAAAAAAAAAAAA',
    topicConfigErrorCode: 0,
    numPartitions: -1,
    replicationFactor: -1,
    configs: null,
  }))
  one.broker.controller.answer = () => ({
    error: ErrorCode.NONE,
    body: encodeToBytes(CreateTopicsApi.response, 7, { throttleTimeMs: 700, topics: response }),
  })
  const client = one.connect()
  const answer = client.ask(CreateTopicsApi, 7, { topics: [], timeoutMs: 1000, validateOnly: false })
  expect(answer).toMatchObject({ throttleTimeMs: 700, topics })
  expect(one.broker.controller.requests[0]).toMatchObject({ principal: 'User:ANONYMOUS', clientId: 'test' })
  const delay = delayMs(one, client)
  expect(delay).toBeGreaterThan(600)
  expect(delay).toBeLessThan(800)
})

it('a client that disconnects while it is throttled leaves nothing behind', () => {
  const one = node()
  one.broker.image.limit({ user: null }, { producer_byte_rate: 1000 })
  const client = one.connect()
  client.ask(ProduceApi, 9, produceRequest('t', KILOBYTES_20))
  client.send(HeartbeatApi, 4, { groupId: 'g', generationId: 1, memberId: 'm', groupInstanceId: null })
  client.end.hangUp()
  one.world.time.pass(60_000)
  expect(one.connect().ask(ProduceApi, 9, produceRequest('t', batch(['v']))).throttleTimeMs).toBe(0)
})
