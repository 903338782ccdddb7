import { type Address, ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  type Api,
  ApiVersionsApi,
  decodeRequest,
  encodeResponse,
  FindCoordinatorApi,
  type FindCoordinatorRequest,
  HeartbeatApi,
  ListOffsetsApi,
  MetadataApi,
  type MetadataRequest,
} from '@millrace/protocol'
import { setImmediate } from 'node:timers/promises'
import { Cluster, type ClusterOptions } from '../../src/cluster/cluster.ts'
import { PROCESS } from '../../src/process-world.ts'
import { Telemetry } from '../../src/telemetry/telemetry.ts'
import type { ClientSocket, ClientTimer, ClientWorld, SocketHandler } from '../../src/world.ts'
import { versions } from '../fake-answers.ts'

export const TOPIC = 'orders'

/** The metadata of a cluster with one partition and one group. */
export interface View {
  readonly clusterId: string
  readonly brokers: readonly number[]
  /** How many times the topic has been created under this name. */
  readonly generation: number
  readonly exists: boolean
  readonly leader: number
  readonly epoch: number
  readonly coordinator: number
}

/** What is wrong with a broker. */
export interface Fault {
  /** The stale metadata that the broker keeps returning. */
  readonly view?: View
  /** The broker's response delay, or `Infinity` if it never responds. */
  readonly delayMs?: number
  readonly isDown?: boolean
}

const VERSIONS = versions(new Map())

/** Simulated brokers that run in virtual time without sockets. A broker's port equals its ID. */
export class ModelCluster {
  view: View
  readonly faults = new Map<number, Fault>()
  /** Maps additional ports to the ID of the broker that they reach. */
  readonly aliases = new Map<number, number>()
  /** Called after each event. */
  check: () => void = () => undefined
  nowMs = 0
  readonly world: ClientWorld
  private readonly timers = new Set<{ readonly dueMs: number; readonly run: () => void }>()
  private state: number

  constructor(brokers: readonly number[], seed = 1) {
    const [first = -1] = brokers
    this.view = { clusterId: 'a', brokers, generation: 1, exists: true, leader: first, epoch: 0, coordinator: first }
    this.state = Math.imul(seed, 0x9e3779b1)
    this.world = {
      ...PROCESS,
      now: () => this.nowMs,
      random: () => this.random(),
      after: (ms, run) => this.after(ms, run),
      afterReading: (run) => this.after(0, run),
      connect: (to, _tls, handler) => this.connect(to, handler),
    }
  }

  random(): number {
    this.state = (Math.imul(this.state, 1_664_525) + 1_013_904_223) >>> 0
    return this.state / 2 ** 32
  }

  pick<T>(choices: readonly T[]): T {
    return choices[Math.floor(this.random() * choices.length)] as T
  }

  change(change: Partial<View>): void {
    this.view = { ...this.view, ...change }
  }

  /** Creates a client's `Cluster` for this model, with long timeouts. */
  client(ports: readonly number[], options: Partial<ClusterOptions> = {}): Cluster {
    return new Cluster({
      world: this.world,
      bootstrap: ports.map((port) => ({ host: 'model', port })),
      clientId: 'model',
      connectTimeoutMs: 3_000,
      requestTimeoutMs: 600_000,
      retryTimeoutMs: 600_000,
      metadataMaxAgeMs: 300_000,
      retryBackoffMs: 50,
      retryBackoffMaxMs: 1_000,
      maxFrameBytes: 1 << 20,
      telemetry: new Telemetry(),
      tls: null,
      authenticator: null,
      tracing: null,
      ...options,
    })
  }

  /** Advances virtual time until the promise settles. Throws if that takes longer than `ms`. */
  async within<T>(ms: number, promise: Promise<T>): Promise<T> {
    const deadline = this.nowMs + ms
    const waiting = Symbol('waiting')
    for (;;) {
      const result = await Promise.race([promise, setImmediate(waiting)])
      this.check()
      if (result !== waiting) return result
      const [next] = [...this.timers].toSorted((a, b) => a.dueMs - b.dueMs)
      if (next === undefined || next.dueMs > deadline) throw new Error(`no result within ${ms} ms`)
      this.timers.delete(next)
      this.nowMs = next.dueMs
      next.run()
    }
  }

  private after(ms: number, run: () => void): ClientTimer {
    const entry = { dueMs: this.nowMs + ms, run }
    const timer: ClientTimer = { cancel: () => void this.timers.delete(entry), unref: () => timer }
    this.timers.add(entry)
    return timer
  }

  private connect({ port }: Address, handler: SocketHandler): ClientSocket {
    const id = (): number => this.aliases.get(port) ?? port
    const fault = (): Fault => this.faults.get(id()) ?? {}
    let lastMs = 0
    let isClosed = false
    const send = (bytes: Buffer): void => {
      const readBuffer = handler.room()
      handler.take(readBuffer.subarray(0, bytes.copy(readBuffer)))
    }
    const unread: Parameters<ClientSocket['write']>[] = []
    const write: ClientSocket['write'] = (parts, written) => {
      unread.push([parts, written])
      read()
    }
    const read = (): void => {
      if (isClosed) return
      const { isDown, delayMs = 20 * this.random() } = fault()
      if (isDown === true) return void this.after(1, () => handler.closed())
      if (delayMs === Number.POSITIVE_INFINITY) return void this.after(1_000, read)
      const [parts = [], written] = unread.shift() ?? []
      written?.()
      const { header, value } = decodeRequest(Buffer.concat(parts).subarray(4))
      const { api, apiVersion, correlationId } = header
      const bytes = Buffer.concat(encodeResponse(api, apiVersion, correlationId, this.answer(id(), api, value)))
      lastMs = Math.max(lastMs, this.nowMs + delayMs) + 1
      this.after(lastMs - this.nowMs, () => send(bytes))
    }
    this.after(1, () => (fault().isDown === true ? handler.closed() : handler.opened()))
    const destroy = (): void => {
      isClosed = true
      this.after(0, () => handler.closed())
    }
    return { write, destroy }
  }

  /** Builds a broker's response. A stale broker serves its old metadata, but cannot act as leader or coordinator. */
  private answer(id: number, api: Api, request: unknown): unknown {
    const view = this.faults.get(id)?.view ?? this.view
    const throttleTimeMs = 0
    if (api.key === ApiVersionsApi.key) return VERSIONS
    if (api.key === MetadataApi.key) return metadata(view, request as MetadataRequest)
    if (api.key === HeartbeatApi.key)
      return { throttleTimeMs, errorCode: id === this.view.coordinator ? 0 : ErrorCode.COORDINATOR_NOT_AVAILABLE }
    if (api.key === FindCoordinatorApi.key) {
      const address = { nodeId: view.coordinator, host: 'model', port: view.coordinator }
      const none = { errorCode: 0, errorMessage: null }
      const coordinators = (request as FindCoordinatorRequest).coordinatorKeys.map((key) => ({
        key,
        ...address,
        ...none,
      }))
      return { throttleTimeMs, ...none, nodeId: 0, host: '', port: 0, coordinators }
    }
    if (api.key !== ListOffsetsApi.key) throw new Error(`the model has no answer to ${api.name}`)
    const errorCode = id === this.view.leader ? 0 : ErrorCode.REQUEST_TIMED_OUT
    const partitions = [{ partitionIndex: 0, errorCode, timestamp: -1, offset: 0, leaderEpoch: view.epoch }]
    return { throttleTimeMs, topics: [{ name: TOPIC, partitions }] }
  }
}

export function topicIdOf(generation: number): string {
  return Buffer.from(String(generation).padStart(16, '0')).toString('base64url')
}

export function generationOf(topicId: string): number {
  return Number(Buffer.from(topicId, 'base64url').toString())
}

function metadata(view: View, { topics }: MetadataRequest): unknown {
  const { clusterId, brokers, exists, leader: leaderId, epoch: leaderEpoch } = view
  const replicas = { replicaNodes: brokers, isrNodes: brokers, offlineReplicas: [] }
  const topic = {
    errorCode: exists ? 0 : ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    name: TOPIC,
    topicId: exists ? topicIdOf(view.generation) : ZERO_UUID,
    isInternal: false,
    partitions: exists ? [{ errorCode: 0, partitionIndex: 0, leaderId, leaderEpoch, ...replicas }] : [],
    topicAuthorizedOperations: -2147483648,
  }
  return {
    throttleTimeMs: 0,
    brokers: brokers.map((nodeId) => ({ nodeId, host: 'model', port: nodeId, rack: null })),
    clusterId,
    controllerId: brokers[0],
    topics: topics?.length === 0 ? [] : [topic],
    clusterAuthorizedOperations: -2147483648,
    errorCode: 0,
  }
}
