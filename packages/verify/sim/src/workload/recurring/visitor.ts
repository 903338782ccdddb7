import type { LedgerTransaction } from '@millrace/history-checker'
import { ErrorCode, getOrInsert } from '@millrace/base'
import { FetchApi, type FetchResponse, ProduceApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import { partitionToFetch, PLAIN_FETCH } from '../fetch-request.ts'
import { ClientFetchSession, IDS_SINCE } from '../fetch-session.ts'
import { readFetched } from '../fetched.ts'
import { encodeValues } from '../produce-batch.ts'
import {
  sendRequest,
  sleep,
  TransactionalProducer,
  type TransactionalOptions,
} from '../transactions/transactional-producer.ts'
import { TransactionalRole } from '../transactions/transactional-role.ts'
import { byTopic, toPartitionRef, type RecurringTopics } from './recurring-topics.ts'
import { VisitorOffsets } from './visitor-offsets.ts'

const COMMIT_PERCENT = 80
/** The percentage of transactions that stay open for a while after their last request, so that more of them overlap. */
const LATE_PERCENT = 30
/** The Produce and Fetch version ranges that use topic names and topic IDs. All support every codec. */
const PRODUCE = { named: [7, 12], byId: [13, 13] } as const
const FETCH_NAMED_SINCE = 10

type Answered = FetchResponse['responses'][number]['partitions'][number]

/** Produces, fetches, commits offsets and runs transactions on topics that may be recreated at any time. */
export class Visitor extends TransactionalRole {
  private readonly topics: RecurringTopics
  private readonly offsets: VisitorOffsets
  private readonly options: TransactionalOptions | null
  private readonly producer: TransactionalProducer | null
  private readonly sessions = new Map<number, ClientFetchSession>()
  private readonly positions = new Map<PartitionView, number>()
  private count = 0
  private turn = 0

  /** `options` is null in runs without transactions. */
  constructor(client: SimClient, topics: RecurringTopics, options: TransactionalOptions | null) {
    super(client, client.context.rates.visitMeanUs)
    this.topics = topics
    this.offsets = new VisitorOffsets(client, topics)
    this.options = options
    this.producer = options === null ? null : new TransactionalProducer(client, options)
    client.view.wantIds()
  }

  protected async step(): Promise<void> {
    const { client, topics, producer, offsets } = this
    const { draw } = client
    const views = topics.viewsOf(client)
    if (views.length === 0) return client.view.invalidate()
    // Once deletions have stopped, visit the partitions round-robin so that each is reached soon.
    const isCalm = client.nowUs >= topics.calmFromUs
    const view = isCalm ? (views[this.turn++ % views.length] as PartitionView) : draw.pick(views)
    if (isCalm) return this.write(view).then(() => this.read(view))
    const transaction = producer === null ? 0 : 15
    const what = draw.weighted({ write: 30, read: 25, commit: 15, offsets: 15, transaction })
    if (what === 'write') await this.write(view)
    else if (what === 'read') await this.read(view)
    else if (what === 'commit') await offsets.commit(views)
    else if (what === 'offsets') await offsets.fetch(views, draw.chance(50))
    else if (producer !== null) await this.transact(producer, view)
  }

  private async write(view: PartitionView): Promise<void> {
    const { client, topics } = this
    const { draw } = client
    const connection = client.connectionTo(view.leader)
    if (connection === null) return client.view.invalidate()
    const value = this.newValue()
    const byId = draw.chance(50)
    const topicPartition = toPartitionRef(view, byId)
    const operation = topics.begin(client, {
      kind: 'send',
      ...topicPartition,
      values: [{ value, offset: -1 }],
      acks: -1,
    })
    const options = { timestampMs: client.nowMs, codec: draw.pick(client.context.rates.codecs) }
    const records = encodeValues([{ name: value, padding: 0 }], options)
    const topicData = byTopic([topicPartition], ({ partition }) => ({ index: partition, records })).map(
      ({ partitions: partitionData, ...topic }) => ({ ...topic, partitionData }),
    )
    const request = { transactionalId: null, acks: -1, timeoutMs: 1_500, topicData }
    const response = await sendRequest(connection, ProduceApi, byId ? PRODUCE.byId : PRODUCE.named, request)
    topics.end(client, operation, response?.responses[0]?.partitionResponses[0]?.errorCode)
  }

  /** Fetches all partitions of one leader, in a fetch session that outlives topic deletions. */
  private async read({ leader }: PartitionView): Promise<void> {
    const { client, topics } = this
    const connection = client.connectionTo(leader)
    if (connection === null) return client.view.invalidate()
    const session = getOrInsert(this.sessions, leader, () => new ClientFetchSession())
    const byId = client.draw.chance(80)
    const version = byId
      ? connection.version(FetchApi, IDS_SINCE, FetchApi.versions[1])
      : connection.version(FetchApi, FETCH_NAMED_SINCE)
    const views = topics.viewsOf(client).filter((candidate) => candidate.leader === leader)
    const request = session.buildRequest(this.request(views), version)
    const response = await sendRequest(connection, FetchApi, [version, version], request)
    if (session.handleResponse(response) === 'none' || response === null) return client.view.invalidate()
    for (const { topic, topicId, partitions } of response.responses)
      for (const answer of partitions) {
        const isSame = (candidate: PartitionView): boolean =>
          byId ? candidate.topicId === topicId : candidate.topic === topic
        const view = views.find((candidate) => candidate.partition === answer.partitionIndex && isSame(candidate))
        if (view !== undefined) this.take(view, answer, byId)
      }
  }

  private request(views: readonly PartitionView[]): Parameters<ClientFetchSession['buildRequest']>[0] {
    const topics = byTopic(views, (view) => {
      const fetchOffset = this.positions.get(view) ?? 0
      return partitionToFetch({
        partition: view.partition,
        fetchOffset,
        currentLeaderEpoch: -1,
        partitionMaxBytes: 50_000,
      })
    }).map(({ name: topic, ...rest }) => ({ topic, ...rest }))
    return { ...PLAIN_FETCH, maxWaitMs: 20, minBytes: 1, maxBytes: 1_000_000, isolationLevel: 0, topics }
  }

  private take(view: PartitionView, { errorCode, records }: Answered, byId: boolean): void {
    const { client, topics, positions } = this
    if (errorCode !== ErrorCode.NONE) {
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) positions.delete(view)
      return client.view.invalidate()
    }
    const { values, next } = readFetched(records, positions.get(view) ?? 0)
    positions.set(view, next)
    if (values.length === 0) return
    topics.end(
      client,
      topics.begin(client, { kind: 'poll', ...toPartitionRef(view, byId), values: [...values] }),
      errorCode,
    )
  }

  /**
   * Writes a value and commits an offset in one transaction. The transactions of two clients overlap and commit offsets
   * for the same partitions.
   */
  private async transact(producer: TransactionalProducer, view: PartitionView): Promise<void> {
    const { client, topics, offsets } = this
    const { coordinator } = offsets
    await producer.prepare()
    const value = this.newValue()
    const topicPartition = toPartitionRef(view, false)
    const writes = [{ ...topicPartition, value, offset: -1 }]
    const transactionalId = this.options?.transactionalId ?? ''
    const transaction: LedgerTransaction = {
      transactionalId,
      name: value,
      invokedUs: client.nowUs,
      outcome: 'open',
      writes,
    }
    const send = topics.begin(client, { kind: 'send', ...topicPartition, values: writes, transaction })
    const isSent = await producer.send(view, writes)
    send.copies = producer.attempts
    topics.end(client, send, isSent ? ErrorCode.NONE : undefined)
    const from = topics.newOffset()
    const commit = topics.begin(client, {
      kind: 'commit',
      ...topicPartition,
      group: coordinator.group,
      from,
      transaction,
    })
    const committed = Array.from({ length: view.partition + 1 }, (_, at) => (at === view.partition ? from : -1))
    const isWhole = isSent && (await producer.commitOffsets(coordinator, view.topic, committed))
    commit.copies = producer.attempts
    topics.end(client, commit, isWhole ? ErrorCode.NONE : undefined)
    if (client.draw.chance(LATE_PERCENT)) await sleep(client, client.draw.between(0, 500_000))
    await producer.end(transaction, isWhole && client.draw.chance(COMMIT_PERCENT))
    send.settledUs = commit.settledUs = client.nowUs
  }

  private newValue(): string {
    return `${this.client.name}:${this.count++}`
  }
}
