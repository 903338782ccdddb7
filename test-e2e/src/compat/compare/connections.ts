import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, getOrInsert } from '@millrace/base'
import { type Api, FindCoordinatorApi, MetadataApi, type MetadataResponse } from '@millrace/protocol'
import { metadataRequest, Wire } from '../../harness/cluster/clients/wire.ts'

/** The node that handles a request. */
export type Target =
  | { readonly group: string }
  | { readonly transactionalId: string }
  | { readonly topic: string; readonly partition: number }
  | { readonly port: number }

export interface AskOptions {
  readonly to: Target
  /** Selects the connection. Requests on different lanes do not block each other. */
  readonly lane?: string
}

/**
 * Transient errors, which are retried as a normal client would. They are not compared, because they depend on timing.
 */
const RETRIED: ReadonlySet<number> = new Set([
  ErrorCode.LEADER_NOT_AVAILABLE,
  ErrorCode.NOT_LEADER_OR_FOLLOWER,
  ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
  ErrorCode.COORDINATOR_NOT_AVAILABLE,
  ErrorCode.NOT_COORDINATOR,
  ErrorCode.NOT_ENOUGH_REPLICAS,
  ErrorCode.CONCURRENT_TRANSACTIONS,
])
const RETRY_FOR_MS = 30_000
const RETRY_AFTER_MS = 10
/** A long timeout, because a request that waits for other members may stay pending for the whole sequence. */
const RESPONSE_MS = 600_000

/** The connections of one sequence. */
export class Connections {
  private readonly ports: readonly number[]
  private readonly wires = new Map<string, Promise<Wire>>()
  private readonly portByTarget = new Map<string, number>()

  constructor(ports: readonly number[]) {
    this.ports = ports
  }

  /** Finds the node, sends the request, and retries both until the response has no transient error. */
  async ask<Q, R>(api: Api<Q, R>, version: number, request: Q, { to, lane = '' }: AskOptions): Promise<R> {
    const deadline = Date.now() + RETRY_FOR_MS
    for (;;) {
      const wire = await this.open(lane, await this.portOf(to))
      const response = await wire.ask(api, version, request, RESPONSE_MS)
      if (!errorCodes(response).some((code) => RETRIED.has(code)) || Date.now() > deadline) return response
      this.portByTarget.clear()
      await sleep(RETRY_AFTER_MS)
    }
  }

  async metadata(port: number, topics: readonly string[]): Promise<MetadataResponse> {
    const wire = await this.open('', port)
    return wire.ask(MetadataApi, 12, metadataRequest(topics))
  }

  async close(): Promise<void> {
    for (const wire of await Promise.all(this.wires.values())) wire.close()
  }

  private open(lane: string, port: number): Promise<Wire> {
    return getOrInsert(this.wires, `${port}/${lane}`, () => Wire.open(port))
  }

  private async portOf(target: Target): Promise<number> {
    if ('port' in target) return target.port
    if (this.ports.length === 1) return this.ports[0] as number
    const key = JSON.stringify(target)
    const known = this.portByTarget.get(key)
    if (known !== undefined) return known
    const port = 'topic' in target ? await this.leaderOf(target) : await this.coordinatorOf(target)
    if (port !== null) this.portByTarget.set(key, port)
    return port ?? (this.ports[0] as number)
  }

  private async leaderOf({ topic, partition }: { topic: string; partition: number }): Promise<number | null> {
    const { brokers, topics } = await this.metadata(this.ports[0] as number, [topic])
    const leader = topics[0]?.partitions.find(({ partitionIndex }) => partitionIndex === partition)?.leaderId
    return brokers.find(({ nodeId }) => nodeId === leader)?.port ?? null
  }

  private async coordinatorOf(target: { group: string } | { transactionalId: string }): Promise<number | null> {
    const [keyType, key] = 'group' in target ? [0, target.group] : [1, target.transactionalId]
    const wire = await this.open('', this.ports[0] as number)
    const { coordinators } = await wire.ask(FindCoordinatorApi, 4, { key: '', keyType, coordinatorKeys: [key] })
    const found = coordinators[0]
    return found?.errorCode === 0 ? found.port : null
  }
}

/** All error codes in a response. */
export function errorCodes(response: unknown): number[] {
  if (response === null || typeof response !== 'object' || response instanceof Uint8Array) return []
  return Object.entries(response).flatMap(([key, value]) =>
    /errorCode$/i.test(key) && typeof value === 'number' ? [value] : errorCodes(value),
  )
}
