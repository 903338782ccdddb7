import { type Operation, Violation } from '@millrace/history-checker'
import { appendTo, ErrorCode, getOrInsert, type Uuid, ZERO_UUID } from '@millrace/base'
import { FetchApi, type FetchRequest, type FetchResponse } from '@millrace/protocol'
import type { Role, SimClient } from './client.ts'
import { ClientFetchSession, IDS_SINCE, SESSIONS_SINCE, type Step } from './fetch-session.ts'
import { partitionToFetch, PLAIN_FETCH } from './fetch-request.ts'
import { readFetched } from './fetched.ts'
import { Lookups } from './lookups.ts'
import { Cursor } from './cursor.ts'
import type { WireConnection } from './wire.ts'

/** The first Fetch version that can return zstd-compressed batches. */
const ZSTD_SINCE = 10
const EPOCH_SINCE = 9
const LOG_START_SINCE = 5
const BACKOFF_US = 100_000

/**
 * How often a fetch session is deliberately disturbed, as a percentage of requests. The rate applies separately to
 * sending a wrong epoch, closing the session, and switching between topic names and IDs.
 */
const SESSION_FAULT_PERCENT = 1

type Topic = { topic: string; topicId: Uuid; partitions: FetchRequest['topics'][number]['partitions'][number][] }
type PartitionResponse = FetchResponse['responses'][number]['partitions'][number]

interface RequestedPartition {
  readonly cursor: Cursor
  readonly topicId: Uuid
  readonly from: number
  readonly epoch: number
}

interface InFlightFetch {
  readonly broker: number
  readonly invokedUs: number
  readonly version: number
  /** The fetch session; null if the consumer uses none. */
  readonly session: ClientFetchSession | null
  readonly asked: readonly RequestedPartition[]
}

/** A consumer's settings. Most consumers draw them at random. */
export interface ConsumerOptions {
  readonly final: boolean
  readonly maxBytes: number
  readonly partitionMaxBytes: number
  readonly minBytes: number
  readonly maxWaitMs: number
  readonly isolationLevel: 0 | 1
  readonly thinkUs: number
  /** The percentage of fetches that include the leader epoch. At 100, only Fetch versions with that field are used. */
  readonly fencedPercent: number
  /** Whether the consumer uses fetch sessions (KIP-227), and topic IDs where the version supports them. */
  readonly sessions: boolean
  readonly topicIds: boolean
}

/** Chooses whether a consumer uses sessions and topic ids. */
export function drawNaming({ draw, context }: SimClient): Pick<ConsumerOptions, 'sessions' | 'topicIds'> {
  const { sessionPercent, topicIdPercent } = context.rates
  return { sessions: draw.chance(sessionPercent), topicIds: draw.chance(topicIdPercent) }
}

/**
 * A consumer with manually assigned partitions. It sends one Fetch request to each broker at a time, follows changes of
 * leaders, and looks up a position if it has none or if its position is out of range.
 */
export class Consumer implements Role {
  readonly cursors: Cursor[] = []
  private readonly client: SimClient
  private readonly options: ConsumerOptions
  private readonly lookups: Lookups
  private readonly polling = new Set<number>()
  /** The fetch sessions, by broker ID. */
  private readonly sessions = new Map<number, ClientFetchSession>()
  private polls = 0

  constructor(client: SimClient, options: ConsumerOptions) {
    this.client = client
    this.options = options
    this.lookups = new Lookups(client, options, () => this.wake())
    if (options.topicIds) client.view.wantIds()
  }

  get busy(): boolean {
    return this.polling.size > 0 || this.lookups.inFlight > 0
  }

  wake(): void {
    const { client, options } = this
    if (client.context.quiet && !options.final) return
    for (const [broker, cursors] of this.dueByLeader()) {
      const connection = client.connectionTo(broker)
      if (connection === null) continue
      for (const cursor of cursors) this.lookups.lookUpIfDue(cursor, connection)
      const ready = cursors.filter(({ busy, offset }) => !busy && offset !== null)
      if (ready.length > 0 && !this.polling.has(broker)) this.poll(broker, connection, ready)
    }
  }

  private dueByLeader(): Map<number, Cursor[]> {
    const { view, nowUs } = this.client
    const due = new Map<number, Cursor[]>()
    for (const cursor of this.cursors) {
      if (cursor.busy || cursor.notBeforeUs > nowUs) continue
      const { leader, epoch } = cursor.view
      if (leader < 0 || epoch < cursor.minEpoch) {
        view.invalidate()
        continue
      }
      appendTo(due, leader, cursor)
    }
    return due
  }

  private poll(broker: number, connection: WireConnection, cursors: readonly Cursor[]): void {
    const { client, options } = this
    const version = this.versionOver(connection, cursors)
    const session = this.sessionWith(broker)
    const asked = this.rotate(cursors).map((cursor) => {
      cursor.busy = true
      const fenced = version >= EPOCH_SINCE && client.draw.chance(options.fencedPercent)
      const topicId = this.idOf(cursor.view.topic)
      return { cursor, topicId, from: cursor.offset as number, epoch: fenced ? cursor.view.epoch : -1 }
    })
    const polling = { broker, invokedUs: client.nowUs, version, session, asked }
    this.polling.add(broker)
    const request = this.request(asked)
    const sent = session?.buildRequest(request, version, this.drawStep()) ?? request
    connection.request(FetchApi, version, sent, (response) => {
      this.polling.delete(broker)
      for (const { cursor } of asked) cursor.busy = false
      const counts = session?.handleResponse(response) ?? 'all'
      if (response === null) this.retryLater(asked.map(({ cursor }) => cursor))
      else if (counts !== 'none') this.handleResponse(polling, response, counts)
      if (client.draw.chance(1) && !options.final) connection.pauseReading(client.draw.between(100_000, 2_000_000))
      if (options.thinkUs > 0) client.after(options.thinkUs, () => this.wake())
      else this.wake()
    })
  }

  private versionOver(connection: WireConnection, cursors: readonly Cursor[]): number {
    const { client, options } = this
    const floors = [
      client.context.rates.codecs.includes('zstd') ? ZSTD_SINCE : 0,
      options.fencedPercent === 100 ? EPOCH_SINCE : 0,
      options.sessions ? SESSIONS_SINCE : 0,
    ]
    const known = options.topicIds && cursors.every(({ view }) => client.view.idOf(view.topic) !== null)
    // Occasionally fall back to topic names within a session, as a client does when it lacks a topic ID.
    const byId = known && !client.draw.chance(SESSION_FAULT_PERCENT)
    return connection.version(FetchApi, Math.max(...floors), byId ? FetchApi.versions[1] : IDS_SINCE - 1)
  }

  private sessionWith(broker: number): ClientFetchSession | null {
    if (!this.options.sessions) return null
    return getOrInsert(this.sessions, broker, () => new ClientFetchSession())
  }

  private drawStep(): Step {
    const { client, options } = this
    if (options.final || !client.draw.chance(2 * SESSION_FAULT_PERCENT)) return 'goes on'
    return client.draw.pick(['ends', 'ends', 'repeats', 'skips'])
  }

  /** Rotates the partition order for each request, so that full responses do not starve the last partition. */
  private rotate(cursors: readonly Cursor[]): readonly Cursor[] {
    const first = this.polls++ % cursors.length
    return [...cursors.slice(first), ...cursors.slice(0, first)]
  }

  private request(asked: readonly RequestedPartition[]): FetchRequest {
    const { maxWaitMs, minBytes, maxBytes, partitionMaxBytes, isolationLevel } = this.options
    const topics: Topic[] = []
    for (const { cursor, topicId, from, epoch } of asked) {
      const { topic: name, partition } = cursor.view
      let topic = topics.find((each) => each.topic === name)
      if (topic === undefined) topics.push((topic = { topic: name, topicId, partitions: [] }))
      topic.partitions.push(
        partitionToFetch({ partition, fetchOffset: from, currentLeaderEpoch: epoch, partitionMaxBytes }),
      )
    }
    return { ...PLAIN_FETCH, maxWaitMs, minBytes, maxBytes, isolationLevel, topics }
  }

  private idOf(topic: string): Uuid {
    return (this.options.topicIds ? this.client.view.idOf(topic) : null) ?? ZERO_UUID
  }

  private handleResponse(polling: InFlightFetch, response: FetchResponse, counts: 'all' | 'news'): void {
    for (const requested of polling.asked) {
      const { topic, partition } = requested.cursor.view
      const answer = findPartitionResponse(requested, polling.version, response)
      if (answer === undefined && counts === 'all')
        throw new Violation('wire-format', `the Fetch response does not contain ${topic}-${partition}`)
      // Ignore the response if the position changed, or the partition was removed, after the request was sent.
      if (!this.cursors.includes(requested.cursor) || requested.cursor.offset !== requested.from) continue
      if (answer === undefined)
        requested.cursor.atEnd = polling.session?.highWatermarkOf(topic, partition) === requested.from
      else this.handlePartition(polling, requested, answer)
    }
  }

  private handlePartition(polling: InFlightFetch, requested: RequestedPartition, answer: PartitionResponse): void {
    const { cursor, from } = requested
    const { errorCode } = answer
    if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) {
      const { topic, partition } = cursor.view
      const { broker, invokedUs } = polling
      this.client.context.denied?.({ kind: 'out-of-range', topic, partition, offset: from, broker, invokedUs })
      this.record(polling, requested, answer, [])
      return cursor.moveTo('earliest')
    }
    if (errorCode !== ErrorCode.NONE) return this.retryLater([cursor])
    const fetched = readFetched(answer.records, from)
    cursor.atEnd = fetched.batches === 0 && answer.highWatermark === from
    if (fetched.batches === 0) return
    if (fetched.values.length === 0)
      throw new Violation(
        'useless-fetch',
        `a fetch from offset ${from} of ${cursor.view.topic}-${cursor.view.partition} returned only earlier records`,
      )
    this.record(polling, requested, answer, [...fetched.values])
    cursor.offset = fetched.next
    cursor.batchEpoch = fetched.leaderEpoch
    cursor.moved = false
  }

  private record(
    { invokedUs, version }: InFlightFetch,
    { cursor, from, epoch }: RequestedPartition,
    { errorCode, highWatermark, logStartOffset }: PartitionResponse,
    values: Operation['values'],
  ): void {
    const { client, options } = this
    client.context.ended({
      client: client.name,
      kind: 'poll',
      invokedUs,
      endedUs: client.nowUs,
      outcome: errorCode === ErrorCode.NONE ? 'ok' : 'fail',
      topic: cursor.view.topic,
      partition: cursor.view.partition,
      values,
      from,
      epoch,
      moved: cursor.moved,
      error: errorCode,
      highWatermark,
      logStart: version >= LOG_START_SINCE ? logStartOffset : -1,
      final: options.final,
    })
  }

  private retryLater(cursors: readonly Cursor[]): void {
    const { client } = this
    client.view.invalidate()
    const waitUs = client.draw.between(BACKOFF_US / 4, BACKOFF_US)
    for (const cursor of cursors) cursor.notBeforeUs = client.nowUs + waitUs
    client.after(waitUs, () => this.wake())
  }
}

function findPartitionResponse(
  { cursor, topicId }: RequestedPartition,
  version: number,
  { responses }: FetchResponse,
): PartitionResponse | undefined {
  const { topic, partition } = cursor.view
  return responses
    .find((each) => (version >= IDS_SINCE ? each.topicId === topicId : each.topic === topic))
    ?.partitions.find(({ partitionIndex }) => partitionIndex === partition)
}
