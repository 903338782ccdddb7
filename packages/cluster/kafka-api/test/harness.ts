import assert from 'node:assert/strict'
import { LONG_MAX, ZERO_UUID } from '@millrace/base'
import { decodeResponse, encodeRequest, FetchApi, ProduceApi } from '@millrace/protocol'
import type { Api, FetchResponse, ProduceResponse } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import type { BatchOptions, NewRecord } from '@millrace/records'
import type { ChangeRecord } from '../src/changes/types.ts'
import { KafkaServer } from '../src/kafka-server.ts'
import type { KafkaListener } from '../src/kafka-listener.ts'
import type { ListenerSecurity } from '../src/authentication/listener-security.ts'
import type { BrokerConfig } from '@millrace/broker'
import { FakeBroker } from './fake-broker.ts'
import { idOf } from './fake-image.ts'
import { type ClientEnd, type TestWorld, testWorld } from '@millrace/sim-world'

export interface Harness {
  readonly world: TestWorld
  readonly broker: FakeBroker
  readonly server: KafkaServer
  readonly listener: KafkaListener
  connect(): TestClient
}

export interface HarnessOptions {
  readonly properties?: Readonly<Record<string, string>>
  readonly config?: Partial<BrokerConfig>
  readonly listener?: string
  readonly security?: (broker: FakeBroker) => ListenerSecurity
  /** Whether the listener serves the nodes' internal clients. */
  readonly isForNodes?: boolean
  /** Receives the changes made by administrative requests. */
  readonly changed?: (record: ChangeRecord) => void
}

/** A listener with a fake broker, in virtual time. */
export function harness(options: HarnessOptions = {}): Harness {
  const world = testWorld()
  const broker = new FakeBroker(world, options.properties, options.config)
  const address = { host: '127.0.0.1', port: 9092 }
  const server = new KafkaServer(broker, broker, options.changed)
  const listener =
    options.isForNodes === true
      ? server.createNodeListener(world.streams)
      : server.createListener(
          { name: options.listener ?? 'PLAINTEXT', bind: address, advertised: address, securityProtocol: 'PLAINTEXT' },
          options.security?.(broker),
        )
  let started = false
  listener.start((error) => {
    assert.equal(error, null)
    started = true
  })
  world.time.turn()
  assert.ok(started)
  return { world, broker, server, listener, connect: () => new TestClient(world, world.streams.open()) }
}

export interface Answer<R> {
  readonly correlationId: number
  readonly value: R
}

/** A client that encodes requests and decodes responses with the message schemas. */
export class TestClient {
  readonly end: ClientEnd
  clientId: string | null = 'test'
  private readonly world: TestWorld
  private readonly asked: { api: Api; version: number; correlationId: number }[] = []
  private nextId = 1

  constructor(world: TestWorld, end: ClientEnd) {
    this.world = world
    this.end = end
  }

  /** Encodes a request, including its length prefix. */
  frame<Q, R>(api: Api<Q, R>, version: number, request: Q): Uint8Array {
    const correlationId = this.nextId++
    this.asked.push({ api, version, correlationId })
    return Buffer.concat(encodeRequest(api as unknown as Api<Q>, version, correlationId, this.clientId, request))
  }

  send<Q, R>(api: Api<Q, R>, version: number, request: Q): void {
    this.end.send(this.frame(api, version, request))
  }

  /** Stops expecting a response to the oldest request. */
  forgetFirst(): void {
    this.asked.shift()
  }

  /** Stops expecting a response to the newest request. */
  forgetLast(): void {
    this.asked.pop()
  }

  /** Returns the responses that have arrived. They must be in the order of the requests. */
  receive(): Answer<unknown>[] {
    this.world.time.turn()
    return this.end.takeFrames().map((frame) => {
      const asked = this.asked.shift()
      assert.ok(asked !== undefined, 'a response without a request')
      const answer = decodeResponse(asked.api, asked.version, frame)
      assert.equal(answer.correlationId, asked.correlationId, 'responses must be in the order of the requests')
      return answer
    })
  }

  /** Sends a request and returns its response, which must arrive in time. */
  ask<Q, R>(api: Api<Q, R>, version: number, request: Q, withinMs = 100): R {
    this.send(api, version, request)
    for (let waited = 0; waited <= withinMs; waited += 5) {
      const answers = this.receive()
      if (answers.length > 0) {
        assert.equal(answers.length, 1)
        return (answers[0] as Answer<R>).value
      }
      this.world.time.pass(5)
    }
    throw new Error(`${api.name} had no response within ${withinMs} ms`)
  }
}

export const NOW = 1_700_000_000_000

/** Builds a record batch as a producer would send it. */
export function batch(
  values: readonly (string | null)[],
  options: BatchOptions & { key?: string | null; timestamps?: readonly number[] } = {},
): Uint8Array {
  const { key = 'key', timestamps, ...rest } = options
  const records: NewRecord[] = values.map((value, at) => ({
    timestamp: timestamps?.[at] ?? NOW,
    key: key === null ? null : Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
  }))
  return encodeBatch(records, rest)
}

export function produceRequest(
  topic: string,
  records: Uint8Array | null,
  change: { acks?: number; timeoutMs?: number; index?: number; transactionalId?: string | null } = {},
) {
  const { acks = -1, timeoutMs = 1000, index = 0, transactionalId = null } = change
  return {
    transactionalId,
    acks,
    timeoutMs,
    topicData: [{ name: topic, topicId: idOf(topic), partitionData: [{ index, records }] }],
  }
}

export interface FetchChange {
  readonly maxWaitMs?: number
  readonly minBytes?: number
  readonly maxBytes?: number
  readonly isolationLevel?: number
  readonly replicaId?: number
  readonly sessionId?: number
  readonly sessionEpoch?: number
  readonly rackId?: string
  readonly forgotten?: readonly FetchPosition[]
}

export interface FetchPosition {
  readonly topic: string
  readonly partition?: number
  readonly offset?: number
  readonly epoch?: number
  readonly lastEpoch?: number
  readonly maxBytes?: number
}

export function fetchRequest(positions: readonly FetchPosition[], { forgotten = [], ...change }: FetchChange = {}) {
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: 500,
    minBytes: 1,
    maxBytes: 50_000_000,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: forgotten.map(({ topic, partition = 0 }) => ({
      topic,
      topicId: idOf(topic),
      partitions: [partition],
    })),
    rackId: '',
    ...change,
    topics: positions.map(({ topic, partition = 0, offset = 0, epoch = -1, lastEpoch = -1, maxBytes = 1_000_000 }) => ({
      topic,
      topicId: idOf(topic),
      partitions: [
        {
          partition,
          currentLeaderEpoch: epoch,
          fetchOffset: offset,
          lastFetchedEpoch: lastEpoch,
          logStartOffset: -1,
          partitionMaxBytes: maxBytes,
          replicaDirectoryId: ZERO_UUID,
          highWatermark: LONG_MAX,
        },
      ],
    })),
  }
}

export type ProducedPartition = ProduceResponse['responses'][number]['partitionResponses'][number]

/** The only partition of a response. */
export function producedPartition({ responses }: ProduceResponse): ProducedPartition {
  const first = responses[0]?.partitionResponses[0]
  if (first === undefined) throw new Error('the response has no partition')
  return first
}

/** Sends a Produce request with one partition and returns its result. */
export function produce(
  client: TestClient,
  records: Uint8Array | null,
  {
    version = 9,
    topic = 't',
    ...change
  }: Parameters<typeof produceRequest>[2] & { version?: number; topic?: string } = {},
): ProducedPartition {
  return producedPartition(client.ask(ProduceApi, version, produceRequest(topic, records, change), 5000))
}

/** Changes a setting of the topic `t`. */
export function setTopicSetting({ broker }: Harness, name: string, value: string): void {
  broker.image.set({ kind: 'topic', name: 't' }, name, value)
}

/** Appends batches of one record each. */
export function fill(client: TestClient, topic: string, count: number, bytes = 10): void {
  for (let i = 0; i < count; i++) client.ask(ProduceApi, 9, produceRequest(topic, batch(['v'.repeat(bytes)])))
}

export type FetchedPartition = FetchResponse['responses'][number]['partitions'][number]

export function fetchedPartitions({ responses }: FetchResponse): FetchedPartition[] {
  return responses.flatMap(({ partitions }) => partitions)
}

/** Sends a Fetch request and returns its partitions. */
export function fetch(
  client: TestClient,
  positions: readonly FetchPosition[],
  { version = 11, ...change }: FetchChange & { version?: number } = {},
): FetchedPartition[] {
  return fetchedPartitions(client.ask(FetchApi, version, fetchRequest(positions, change), 5000))
}
