import { FetchApi, type FetchResponse } from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { fetchedPartitions, fetchRequest, fill, type Harness, harness, type TestClient } from '../harness.ts'

const RATE = 10_000
const SECONDS = 200
/** The total bytes that the quota allows, including the ten-second burst. */
const ALLOWED = RATE * (SECONDS + 10)

/** Fetches the same records again and again, and so never catches up. */
class Consumer {
  bytes = 0
  longestWaitMs = 0
  readonly client: TestClient
  private readonly topic: string
  /** The rate at which the consumer tries to read, in bytes per second. */
  private readonly demand: number
  private isWaiting = false

  constructor(of: Harness, topic: string, demand = Infinity) {
    this.client = of.connect()
    this.topic = topic
    this.demand = demand
  }

  step(seconds: number): void {
    this.client.end.deliver()
    for (const { value } of this.client.receive()) {
      const response = value as FetchResponse
      this.bytes += fetchedPartitions(response)[0]?.records?.length ?? 0
      this.longestWaitMs = Math.max(this.longestWaitMs, response.throttleTimeMs)
      this.isWaiting = false
    }
    const maxBytes = Math.min(1_000_000, Math.floor(this.demand * seconds - this.bytes))
    if (this.isWaiting || maxBytes <= 0) return
    this.client.send(FetchApi, 11, fetchRequest([{ topic: this.topic, maxBytes }]))
    this.isWaiting = true
  }
}

function node(): Harness {
  const of = harness()
  const producer = of.connect()
  for (const topic of ['small', 'large']) of.broker.topic(topic)
  fill(producer, 'small', 110, 1000)
  fill(producer, 'large', 1, 102_000)
  of.broker.image.limit({ user: null }, { consumer_byte_rate: RATE })
  return of
}

function run(of: Harness, consumers: readonly Consumer[], everyStep = (): void => {}): number {
  for (let seconds = 0.5; seconds <= SECONDS; seconds += 0.5) {
    for (const consumer of consumers) consumer.step(seconds)
    everyStep()
    of.world.time.pass(500)
  }
  return consumers.reduce((sum, { bytes }) => sum + bytes, 0)
}

describe('consumers that share a quota', () => {
  it.each([
    ['a backlog', 'small', RATE / 5],
    ['a backlog', 'small', 10],
    ['a batch above the quota of all windows', 'large', RATE / 100],
  ])('leave the rest to one with %s (%s) while another one reads %i bytes a second', (_what, topic, demand) => {
    const of = node()
    const [steady, lagging] = [new Consumer(of, 'small', demand), new Consumer(of, topic)]
    const total = run(of, [steady, lagging])
    expect(steady.bytes).toBeGreaterThan(0.85 * demand * SECONDS)
    expect(total).toBeGreaterThan(0.9 * ALLOWED)
    expect(total).toBeLessThan(ALLOWED + 103_000)
  })

  it('get similar shares, stay within it together, and wait for seconds only', () => {
    const of = node()
    const consumers = Array.from({ length: 20 }, () => new Consumer(of, 'small'))
    const total = run(of, consumers)
    expect(total).toBeGreaterThan(0.9 * ALLOWED)
    expect(total).toBeLessThan(1.02 * ALLOWED)
    expect(Math.min(...consumers.map(({ bytes }) => bytes))).toBeGreaterThan(total / 20 / 2)
    expect(Math.max(...consumers.map(({ longestWaitMs }) => longestWaitMs))).toBeLessThan(15_000)
  })

  it('keep their queue positions when the quotas of others change', () => {
    const of = node()
    const consumers = [new Consumer(of, 'small'), new Consumer(of, 'small')]
    const total = run(of, consumers, () => of.broker.image.limit({ user: 'other' }, { consumer_byte_rate: 1 }))
    expect(Math.min(...consumers.map(({ bytes }) => bytes))).toBeGreaterThan(total / 3)
  })

  it('get back the reservations of consumers that leave', () => {
    const of = node()
    const total = run(of, [new Consumer(of, 'small')], () => {
      const passing = new Consumer(of, 'small')
      passing.step(1)
      passing.client.end.hangUp()
    })
    expect(total).toBeGreaterThan(0.5 * ALLOWED)
  })
})

describe('a consumer at its quota gets records of all partitions with a backlog', () => {
  const TOPICS = ['a', 'b']

  /**
   * Counts how often each topic returned records after the quota's initial burst allowance was used up. `requestOf`
   * builds a request from the fetch number and session id.
   */
  function served(requestOf: (at: number, sessionId: number) => ReturnType<typeof fetchRequest>): number[] {
    const of = harness()
    const client = of.connect()
    for (const topic of TOPICS) {
      of.broker.topic(topic)
      fill(client, topic, 15, 9000)
    }
    of.broker.image.limit({ user: null }, { consumer_byte_rate: RATE })
    const topics: string[] = []
    for (let at = 0, sessionId = 0; at < 100; at++) {
      const response = client.ask(FetchApi, 11, requestOf(at, sessionId))
      sessionId = response.sessionId
      for (const { topic, partitions } of response.responses)
        if (at >= 10 && (partitions[0]?.records?.length ?? 0) > 0) topics.push(topic)
      if (response.throttleTimeMs > 0) of.world.time.pass(response.throttleTimeMs + 10)
    }
    return TOPICS.map((topic) => topics.filter((name) => name === topic).length)
  }

  it('in a session', () => {
    const positions = TOPICS.map((topic) => ({ topic }))
    const counts = served((at, sessionId) => fetchRequest(at === 0 ? positions : [], { sessionId, sessionEpoch: at }))
    expect(Math.min(...counts)).toBeGreaterThan(10)
  })

  it('if each request begins with the next partition, as those of librdkafka do', () => {
    const counts = served((at) =>
      fetchRequest(TOPICS.map((_, position) => ({ topic: TOPICS[(at + position) % 2] ?? '' }))),
    )
    expect(Math.min(...counts)).toBeGreaterThan(10)
  })
})
