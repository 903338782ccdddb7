import { ErrorCode } from '@millrace/base'
import { ShareAcknowledgeApi, ShareFetchApi, type ShareFetchResponse } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { Connections } from '../connections.ts'
import type { WireConnection } from '../wire.ts'
import type { JobLog } from './jobs.ts'
import { GROUP, type WorkerPlan } from './plan.ts'
import { type Ack, ACK_TYPES, parseDeliveries, type ShareRequest, type ShareResponse } from './share-calls.ts'
import type { QueueContext } from './context.ts'
import { drawVerdict } from './worker.ts'

const MAX_WAIT_MS = 500
const RENEW_SINCE = 2
const NO_FETCH = { maxWaitMs: 0, minBytes: 0, maxBytes: 0, maxRecords: 0, batchSize: 0, shareAcquireMode: 0 }

export interface SessionDeps {
  readonly context: QueueContext
  readonly plan: WorkerPlan
  readonly client: SimClient
  readonly connections: Connections
  readonly broker: number
}

/** A record that the worker has acquired, and the acknowledgement that it will send. */
interface Held extends Ack {
  readonly doneUs: number
  renewUs: number
}

/** The share session between a raw protocol worker and one broker. At most one request is in flight. */
export class WireSession {
  private readonly deps: SessionDeps
  private readonly held = new Map<string, Held>()
  private wanted: readonly JobLog[] = []
  /** The partitions in the broker's session. */
  private readonly joined = new Set<JobLog>()
  private connection: WireConnection | null = null
  private epoch = 0
  private isBusy = false
  private isClosing = false

  constructor(deps: SessionDeps) {
    this.deps = deps
  }

  /** Sets the assigned partitions that this broker leads. Must be called regularly. */
  want(logs: readonly JobLog[]): void {
    this.wanted = logs
    this.next()
  }

  close(): void {
    this.isClosing = true
  }

  private next(): void {
    const { client, connections, broker } = this.deps
    const isNeeded = this.epoch > 0 || (this.wanted.length > 0 && !this.isClosing)
    const address = client.view.addressOf(broker)
    const connection = this.isBusy || !isNeeded || address === null ? null : connections.to(address)
    if (connection === null) return
    if (connection !== this.connection) this.restart()
    this.connection = connection
    const acks = this.epoch === 0 ? [] : this.takeAcks(connection.version(ShareFetchApi))
    const isRenewing = acks.some(({ type }) => type === 'renew')
    const mayFetch = !isRenewing && !this.isClosing && this.wanted.length > 0 && this.held.size < this.deps.plan.records
    if (this.epoch > 0 && acks.length === 0 && !mayFetch && !this.isClosing) return
    if (this.epoch === 0 || (mayFetch && acks.length === 0) || client.draw.chance(60))
      this.fetch(connection, acks, mayFetch)
    else this.acknowledge(connection, acks)
  }

  /**
   * Starts a new session, which releases all of the worker's locks. Sometimes the worker still acknowledges records
   * from the old session, to test that stale acknowledgements do not affect the records' new owners.
   */
  private restart(): void {
    this.epoch = 0
    this.joined.clear()
    if (this.deps.client.draw.chance(70)) this.held.clear()
  }

  private takeAcks(version: number): Ack[] {
    const { client, context } = this.deps
    const acks: Ack[] = []
    for (const [name, held] of this.held)
      if (held.doneUs <= client.nowUs) {
        this.held.delete(name)
        acks.push(held)
      } else if (held.renewUs <= client.nowUs && version >= RENEW_SINCE) {
        held.renewUs = client.nowUs + context.plan.lockMs * 300
        acks.push({ ...held, type: 'renew' })
      }
    return acks.sort((a, b) => a.offset - b.offset)
  }

  private fetch(connection: WireConnection, acks: readonly Ack[], mayFetch: boolean): void {
    const { plan, client } = this.deps
    const version = connection.version(ShareFetchApi)
    const isUsed = (log: JobLog): boolean =>
      this.wanted.includes(log) || [...acks, ...this.held.values()].some((ack) => ack.log === log)
    const forgotten = mayFetch ? [...this.joined].filter((log) => !isUsed(log)) : []
    const added = this.isClosing ? [] : this.wanted.filter((log) => !this.joined.has(log))
    const base = this.buildRequest(acks, added)
    const limits = {
      maxWaitMs: this.held.size > 0 ? MAX_WAIT_MS / 5 : MAX_WAIT_MS,
      minBytes: 1,
      maxBytes: client.draw.pick([1, 2_000, 1_000_000]),
      maxRecords: plan.records,
      batchSize: plan.records,
      shareAcquireMode: plan.isRecordLimit ? 1 : 0,
    }
    const forgottenTopicsData = forgotten.map(({ topicId, partition }) => ({ topicId, partitions: [partition] }))
    for (const log of [...added, ...acks.map((ack) => ack.log)]) this.joined.add(log)
    for (const log of forgotten) this.joined.delete(log)
    const request = { ...base, ...(mayFetch ? limits : NO_FETCH), forgottenTopicsData, stopsAtLoss: false }
    connection.request(ShareFetchApi, version, request, (response) => {
      if (response !== null) this.hold(response)
      this.answered(request, response)
    })
  }

  private acknowledge(connection: WireConnection, acks: readonly Ack[]): void {
    const request = this.buildRequest(acks, [])
    const version = connection.version(ShareAcknowledgeApi, request.isRenewAck ? RENEW_SINCE : 0)
    connection.request(ShareAcknowledgeApi, version, request, (response) => this.answered(request, response))
  }

  private buildRequest(acks: readonly Ack[], added: readonly JobLog[]): ShareRequest {
    const { client } = this.deps
    const logs = [...new Set([...added, ...acks.map(({ log }) => log)])]
    const partitionOf = (log: JobLog) => ({
      partitionIndex: log.partition,
      acknowledgementBatches: toAckBatches(acks.filter((ack) => ack.log === log)),
    })
    this.isBusy = true
    return {
      groupId: GROUP,
      memberId: client.name,
      shareSessionEpoch: this.isClosing && this.epoch > 0 ? -1 : this.epoch,
      isRenewAck: acks.some(({ type }) => type === 'renew'),
      topics: [...Map.groupBy(logs, ({ topicId }) => topicId)].map(([topicId, own]) => ({
        topicId,
        partitions: own.map(partitionOf),
      })),
    }
  }

  private hold(response: ShareFetchResponse): void {
    const { context, client } = this.deps
    const { nowUs, draw } = client
    for (const { log, offset, job } of parseDeliveries(response, context.jobs)) {
      const { type, workMs, stalls } =
        job === null ? ({ type: 'gap', workMs: 0, stalls: false } as const) : drawVerdict(context, draw, job)
      if (type === 'accept') job?.handledBy.add(client.name)
      const renewUs = stalls ? Number.POSITIVE_INFINITY : nowUs + context.plan.lockMs * 300
      this.held.set(`${log.name}@${offset}`, { log, offset, type, doneUs: nowUs + workMs * 1_000, renewUs })
    }
  }

  private answered({ shareSessionEpoch }: ShareRequest, response: ShareResponse | null): void {
    this.isBusy = false
    if (response?.errorCode === ErrorCode.NONE && shareSessionEpoch >= 0) this.epoch++
    else this.restart()
    const errors = response?.responses.flatMap(({ partitions }) => partitions.map(({ errorCode }) => errorCode)) ?? []
    // After an error the next request waits for the worker's timer.
    if (response?.errorCode !== ErrorCode.NONE || errors.some(Boolean)) this.deps.client.view.invalidate()
    else if (this.held.size > 0) this.next()
  }
}

/** Groups consecutive offsets into batches. A batch lists a single type if all its acknowledgements are the same. */
function toAckBatches(
  acks: readonly Ack[],
): { firstOffset: number; lastOffset: number; acknowledgeTypes: number[]; isUncounted: boolean }[] {
  const runs = Map.groupBy(acks, ({ offset }, at) => offset - at).values()
  return Array.from(runs, (run) => {
    const types = run.map(({ type }) => ACK_TYPES.indexOf(type))
    const firstOffset = (run[0] as Ack).offset
    const acknowledgeTypes = new Set(types).size === 1 ? types.slice(0, 1) : types
    return { firstOffset, lastOffset: firstOffset + run.length - 1, acknowledgeTypes, isUncounted: false }
  })
}
