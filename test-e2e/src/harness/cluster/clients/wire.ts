// Sends single requests to a certain node, without the retries and redirects of a client.
import { once } from 'node:events'
import { connect, type Socket } from 'node:net'
import { ZERO_UUID, LONG_MAX } from '@millrace/base'
import { FrameAssembler } from '@millrace/client/internal'
import {
  type Api,
  DescribeQuorumApi,
  encodeRequest,
  decodeResponse,
  FetchApi,
  type FetchRequest,
  ListOffsetsApi,
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse,
  type OffsetCommitRequest,
  ProduceApi,
  responseCorrelationId,
} from '@millrace/protocol'
import { encodeBatch, readRecords, splitBatches } from '@millrace/records'

export interface ProduceOptions {
  readonly acks?: -1 | 0 | 1
  readonly partition?: number
  readonly timeoutMs?: number
}

export interface ProduceResult {
  readonly error: number
  readonly offset: number
}

export interface FetchResult {
  readonly error: number
  readonly highWatermark: number
  readonly values: readonly string[]
}

export interface QuorumView {
  /** The active controller. */
  readonly leader: number
  readonly voters: readonly number[]
  /** The directory id of each voter. */
  readonly directories: ReadonlyMap<number, string>
  readonly observers: readonly number[]
}

interface Waiting {
  readonly resolve: (frame: Uint8Array) => void
  readonly reject: (error: Error) => void
}

const DEFAULT_TIMEOUT_MS = 30_000

/** Returns a consumer's request for one partition of each topic, without a session and without waiting. */
export function fetchRequest(
  topics: readonly string[],
  { maxBytes, ...position }: { partition: number; fetchOffset: number; maxBytes: number },
): FetchRequest {
  const ofFollowers = {
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    replicaDirectoryId: ZERO_UUID,
    highWatermark: LONG_MAX,
  }
  const partitions = [{ ...position, ...ofFollowers, currentLeaderEpoch: -1, partitionMaxBytes: maxBytes }]
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: 0,
    minBytes: 1,
    maxBytes,
    isolationLevel: 0,
    sessionId: 0,
    sessionEpoch: -1,
    topics: topics.map((topic) => ({ topic, topicId: ZERO_UUID, partitions })),
    forgottenTopicsData: [],
    rackId: '',
  }
}

/** Returns a request for these topics, or for all. It creates none. */
export function metadataRequest(names: readonly string[] | null): MetadataRequest {
  const topics = names?.map((name) => ({ name, topicId: ZERO_UUID })) ?? null
  const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
  return { topics, allowAutoTopicCreation: false, ...operations }
}

/** Returns a commit from outside a group, for the first `count` partitions of a topic. */
export function commitRequest(
  groupId: string,
  name: string,
  { count = 1, offset = 0, metadata = '' },
): OffsetCommitRequest {
  const committed = { committedOffset: offset, committedLeaderEpoch: -1, committedMetadata: metadata }
  const partitions = Array.from({ length: count }, (_, partitionIndex) => ({ partitionIndex, ...committed }))
  const nobody = { generationIdOrMemberEpoch: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
  return { groupId, ...nobody, topics: [{ name, topicId: ZERO_UUID, partitions }] }
}

/** A connection to a node. Its responses are matched by correlation id. */
export class Wire implements Disposable {
  clientId = 'wire'
  private readonly socket: Socket
  private readonly waiting = new Map<number, Waiting>()
  private next = 1
  private ended = false

  private constructor(socket: Socket) {
    this.socket = socket
    const frames = new FrameAssembler(2 ** 31, (frame) =>
      this.waiting.get(responseCorrelationId(frame))?.resolve(frame),
    )
    socket.on('data', (chunk: Buffer) => {
      try {
        frames.push(chunk)
      } catch {
        this.discardAnswers()
      }
    })
    socket.on('error', () => {})
    socket.on('close', () => this.closed())
  }

  static async open(port: number, host = '127.0.0.1'): Promise<Wire> {
    const socket = connect({ port, host, noDelay: true })
    await once(socket, 'connect')
    return new Wire(socket)
  }

  get isClosed(): boolean {
    return this.ended
  }

  close(): void {
    this.socket.destroy()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  /** Stops reading, so that responses remain in the buffers of the sockets. */
  pauseReading(): void {
    this.socket.pause()
  }

  /** The number of bytes that were written but not sent yet. */
  get unsentBytes(): number {
    return this.socket.writableLength
  }

  /** Discards received bytes, for ports that do not speak the Kafka protocol. */
  discardAnswers(): void {
    this.socket.removeAllListeners('data')
    this.socket.resume()
  }

  /** Waits for the response to a request that was sent with `write`. */
  rawAnswer(correlationId: number): Promise<Uint8Array> {
    return new Promise((resolve, reject) => this.waiting.set(correlationId, { resolve, reject }))
  }

  /** Sends raw bytes. */
  write(bytes: Uint8Array): void {
    this.socket.write(bytes)
  }

  /** Waits until the node closes the connection. Resolves with false if it does not do so in time. */
  async closesWithin(timeoutMs: number): Promise<boolean> {
    if (this.ended) return true
    await once(this.socket, 'close', { signal: AbortSignal.timeout(timeoutMs) }).catch(() => undefined)
    return this.ended
  }

  /** Sends a request and returns the response. Rejects if there is none in time or the connection is closed. */
  async ask<Q, R>(api: Api<Q, R>, version: number, value: Q, timeoutMs = DEFAULT_TIMEOUT_MS): Promise<R> {
    const id = this.next++
    const answered = this.rawAnswer(id)
    this.socket.write(Buffer.concat(encodeRequest(api, version, id, this.clientId, value)))
    const timer = setTimeout(
      () => this.waiting.get(id)?.reject(new Error(`no response to ${api.name} within ${timeoutMs} ms`)),
      timeoutMs,
    )
    try {
      return decodeResponse(api, version, await answered).value
    } finally {
      clearTimeout(timer)
      this.waiting.delete(id)
    }
  }

  /** Writes a record. With acks=0 there is no response, and the result is always a success. */
  async produce(topic: string, value: string, options: ProduceOptions = {}): Promise<ProduceResult> {
    const { acks = -1, partition = 0, timeoutMs = 5_000 } = options
    const records = encodeBatch([{ timestamp: Date.now(), key: null, value: Buffer.from(value) }])
    const request = {
      transactionalId: null,
      acks,
      timeoutMs,
      topicData: [{ name: topic, topicId: ZERO_UUID, partitionData: [{ index: partition, records }] }],
    }
    if (acks === 0) {
      this.socket.write(Buffer.concat(encodeRequest(ProduceApi, 9, this.next++, this.clientId, request)))
      return { error: 0, offset: -1 }
    }
    const answer = await this.ask(ProduceApi, 9, request, timeoutMs + DEFAULT_TIMEOUT_MS)
    const found = answer.responses[0]?.partitionResponses[0]
    return { error: found?.errorCode ?? -1, offset: found?.baseOffset ?? -1 }
  }

  async fetch(
    topic: string,
    offset: number,
    options: { partition?: number; waitMs?: number } = {},
  ): Promise<FetchResult> {
    const request = fetchRequest([topic], {
      partition: options.partition ?? 0,
      fetchOffset: offset,
      maxBytes: 50_000_000,
    })
    const answer = await this.ask(FetchApi, 11, { ...request, maxWaitMs: options.waitMs ?? 100 })
    const found = answer.responses[0]?.partitions[0]
    const values: string[] = []
    for (const batch of splitBatches(found?.records ?? new Uint8Array()))
      for (const record of readRecords(batch, 0))
        if (record.offset >= offset) values.push(Buffer.from(record.value ?? []).toString())
    return {
      error: answer.errorCode !== 0 ? answer.errorCode : (found?.errorCode ?? -1),
      highWatermark: found?.highWatermark ?? -1,
      values,
    }
  }

  /** Returns a partition's end offset (timestamp -1) or start offset (-2). */
  async listOffset(topic: string, timestamp: -1 | -2, partition = 0): Promise<{ error: number; offset: number }> {
    const answer = await this.ask(ListOffsetsApi, 5, {
      replicaId: -1,
      isolationLevel: 0,
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, currentLeaderEpoch: -1, timestamp }] }],
      timeoutMs: 0,
    })
    const found = answer.topics[0]?.partitions[0]
    return { error: found?.errorCode ?? -1, offset: found?.offset ?? -1 }
  }

  metadata(topics: readonly string[] | null): Promise<MetadataResponse> {
    return this.ask(MetadataApi, 9, metadataRequest(topics))
  }

  /** Returns the active controller and the voters. */
  async quorum(): Promise<QuorumView> {
    const answer = await this.ask(DescribeQuorumApi, 2, {
      topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }],
    })
    const found = answer.topics[0]?.partitions[0]
    if (answer.errorCode !== 0 || found === undefined)
      throw new Error(`DescribeQuorum returned error ${answer.errorCode}`)
    return {
      leader: found.leaderId,
      voters: found.currentVoters.map(({ replicaId }) => replicaId),
      directories: new Map(found.currentVoters.map((voter) => [voter.replicaId, voter.replicaDirectoryId])),
      observers: found.observers.map(({ replicaId }) => replicaId),
    }
  }

  private closed(): void {
    this.ended = true
    for (const { reject } of this.waiting.values()) reject(new Error('the node closed the connection'))
  }
}
