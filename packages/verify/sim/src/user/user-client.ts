import type { Operation } from '@millrace/history-checker'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { type Api, CreateTopicsApi, FetchApi, ProduceApi } from '@millrace/protocol'
import type { SimClient } from '../workload/client.ts'
import { fetchFrom } from '../workload/fetch-request.ts'
import { readFetched } from '../workload/fetched.ts'
import { encodeValues } from '../workload/produce-batch.ts'

const RETRY_US = 100_000
const TIMEOUT_MS = 5_000
/** The first Fetch version that returns the high watermark to every client and supports all codecs. */
const FETCH_SINCE = 10

export interface TopicOptions {
  readonly partitions: number
  readonly replicas: number
  readonly minInSync: number
}

/** The client in a user's workload. Each call is retried until it succeeds. */
export class UserClient {
  private readonly client: SimClient

  constructor(client: SimClient) {
    this.client = client
    client.begin({ wake: () => undefined })
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => this.client.after(ms * 1000, resolve))
  }

  async createTopic(name: string, { partitions, replicas, minInSync }: TopicOptions): Promise<void> {
    const configs = [{ name: 'min.insync.replicas', value: String(minInSync) }]
    const topic = { name, numPartitions: partitions, replicationFactor: replicas, assignments: [], configs }
    const request = { topics: [topic], timeoutMs: TIMEOUT_MS, validateOnly: false }
    for (;;) {
      const response = await this.request(CreateTopicsApi, -1, request)
      const error = response?.topics[0]?.errorCode
      if (error === ErrorCode.NONE || error === ErrorCode.TOPIC_ALREADY_EXISTS) return
      await this.backOff()
    }
  }

  /** Sends a value with acks=all and resolves with its offset. Retries may duplicate the value in the log. */
  async send(topic: string, partition: number, value: string): Promise<number> {
    const { client } = this
    const operation = this.begin(topic, partition, value)
    const records = encodeValues([{ name: value, padding: 0 }], { timestampMs: client.nowMs, codec: 'none' })
    const request = {
      transactionalId: null,
      acks: -1,
      timeoutMs: TIMEOUT_MS,
      topicData: [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index: partition, records }] }],
    }
    for (;;) {
      operation.copies = (operation.copies ?? 0) + 1
      const response = await this.request(ProduceApi, this.leaderOf(topic, partition), request)
      const answer = response?.responses[0]?.partitionResponses[0]
      if (answer?.errorCode === ErrorCode.NONE) {
        this.end(operation, answer.baseOffset)
        return answer.baseOffset
      }
      await this.backOff()
    }
  }

  /** Reads all values of a partition from an offset up to the high watermark. */
  async read(topic: string, partition: number, from: number): Promise<string[]> {
    const values: string[] = []
    for (let at = from; ;) {
      const request = fetchFrom({ topic, partition }, at)
      const response = await this.request(FetchApi, this.leaderOf(topic, partition), request, FETCH_SINCE)
      const answer = response?.responses[0]?.partitions[0]
      if (answer?.errorCode !== ErrorCode.NONE) {
        await this.backOff()
        continue
      }
      const fetched = readFetched(answer.records, at)
      values.push(...fetched.values.map(({ value }) => value))
      at = Math.max(at, fetched.next)
      if (at >= answer.highWatermark) return values
    }
  }

  private begin(topic: string, partition: number, value: string): Operation {
    const operation: Operation = {
      client: this.client.name,
      kind: 'send',
      invokedUs: this.client.nowUs,
      endedUs: Number.POSITIVE_INFINITY,
      outcome: 'info',
      topic,
      partition,
      values: [{ value, offset: -1 }],
      acks: -1,
      copies: 0,
      // Record no connection. A retry may use a different one, so calls have no guaranteed order.
      connection: -1,
      timestampMs: this.client.nowMs,
    }
    this.client.context.begun(operation)
    return operation
  }

  private end(operation: Operation, offset: number): void {
    for (const value of operation.values) value.offset = offset
    operation.outcome = 'ok'
    operation.endedUs = this.client.nowUs
    this.client.context.ended(operation)
  }

  private leaderOf(topic: string, partition: number): number | null {
    return this.client.view.find(topic, partition)?.leader ?? null
  }

  /**
   * Sends a request to `broker`, or to any broker if it is -1. Resolves with null if there is no connection or no
   * response.
   */
  private request<Q, R>(api: Api<Q, R>, broker: number | null, request: Q, floor = 0): Promise<R | null> {
    const { view, connections } = this.client
    const address = broker === -1 ? view.anyAddress() : broker === null ? null : view.addressOf(broker)
    const connection = address === null ? null : connections.to(address)
    if (connection === null) return Promise.resolve(null)
    return new Promise((resolve) => connection.request(api, connection.version(api, floor), request, resolve))
  }

  private backOff(): Promise<void> {
    this.client.view.invalidate()
    return new Promise((resolve) => this.client.after(RETRY_US, resolve))
  }
}
