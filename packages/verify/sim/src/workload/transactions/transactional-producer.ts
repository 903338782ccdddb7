import type { LedgerTransaction, TransactionalWrite } from '@millrace/history-checker'
import { type Codec, ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  AddOffsetsToTxnApi,
  AddPartitionsToTxnApi,
  type Api,
  EndTxnApi,
  InitProducerIdApi,
  ProduceApi,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import { encodeBatch, type NewRecord } from '@millrace/records'
import type { SimClient } from '../client.ts'
import type { PartitionView } from '../cluster-view.ts'
import type { Connections } from '../connections.ts'
import { Coordinator } from '../groups/coordinator.ts'
import { recordsOf } from '../produce-batch.ts'
import type { WireConnection } from '../wire.ts'

const S = 1_000_000
const AGAIN_US = 50_000
/** How long a request of an open transaction is retried before the transaction is aborted. */
const RETRY_TIMEOUT_US = 8 * S
/** The percentage of requests of which a duplicate arrives late, on another connection. */
const ECHO_PERCENT = 5
const TRANSACTION_KEY = 1

/** The versions of the protocol without and with an epoch for each transaction (KIP-890). */
const OLD = { produce: [3, 11], endTxn: [0, 4], offsets: [3, 4] } as const
const NEW = { produce: [12, 12], endTxn: [5, 5], offsets: [5, 5] } as const
/** The first version of Produce that allows zstd. */
const ZSTD_SINCE = 7
/** The first version with which a producer keeps its id (KIP-360), and the last one that clients use to add partitions. */
const KEEPS_ID_SINCE = 3
const CLIENT_ADDS_UNTIL = 3

export interface TransactionalStyle {
  readonly transactionalId: string
  /** Whether the epoch rises with each transaction, and partition leaders add their partitions. */
  readonly raisesEpoch: boolean
  readonly timeoutMs: number
  readonly codec: Codec
}

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

const NOBODY: Identity = { producerId: -1, producerEpoch: -1 }

/** The producer is fenced, or its transaction has ended without it. Everything else is retried. */
const FINAL: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
])

/**
 * A transactional producer, as in Kafka's clients. It retries every request until it gets a response. Duplicates of some requests arrive late, on other connections.
 * An old client cannot be protected from a late EndTxn, so it gets a new epoch after each request without a response.
 */
export class TransactionalProducer {
  private readonly client: SimClient
  private readonly style: TransactionalStyle
  private readonly coordinator: Coordinator
  private readonly echoes: Connections
  private identity: Identity | null = null
  /** A request of the current epoch may still be in flight. */
  private isUnsure = false
  /** Another instance has the transactional id. */
  private isFenced = false
  private readonly sequences = new Map<PartitionView, number>()
  private added = new Set<PartitionView>()
  /** How often the last request to a partition or a group was sent. Earlier copies may arrive late. */
  attempts = 0

  constructor(client: SimClient, style: TransactionalStyle) {
    this.client = client
    this.style = style
    this.coordinator = new Coordinator(client, style.transactionalId, TRANSACTION_KEY)
    this.echoes = client.newConnections()
  }

  /** Gets an epoch if there is none, which fences the instance before. Returns whether it had to. */
  async prepare(): Promise<boolean> {
    this.added = new Set()
    if (this.identity !== null && !this.isUnsure) return false
    // Two instances that take over at once would never commit.
    if (this.isFenced) await sleep(this.client, this.client.draw.between(S, 5 * S))
    this.isFenced = false
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.style
    for (let known = this.identity ?? NOBODY; ;) {
      const request = { transactionalId, transactionTimeoutMs, ...known }
      const response = await this.askCoordinator(InitProducerIdApi, [KEEPS_ID_SINCE, 5], request)
      if (response?.errorCode === ErrorCode.NONE) {
        this.become(response)
        return true
      }
      if (FINAL.has(response?.errorCode ?? 0)) known = NOBODY
      await this.again(response)
    }
  }

  /** Sends values to a partition. Returns false if the transaction must be aborted. */
  async send(view: PartitionView, writes: readonly TransactionalWrite[]): Promise<boolean> {
    const values = writes.map(({ value }) => ({ name: value, padding: 0 }))
    const offset = await this.sendRecords(view, recordsOf(values, this.client.nowMs))
    if (offset === null) return false
    writes.forEach((write, at) => (write.offset = offset + at))
    return true
  }

  /** Sends a batch to a partition. Returns the offset of its first record, or null if the transaction must be aborted. */
  async sendRecords(view: PartitionView, batch: readonly NewRecord[]): Promise<number | null> {
    const { client, style } = this
    if (!style.raisesEpoch && !this.added.has(view) && !(await this.add(view))) return null
    const { producerId, producerEpoch } = this.identity ?? NOBODY
    const sequence = this.sequences.get(view) ?? 0
    this.sequences.set(view, sequence + batch.length)
    const { codec } = style
    const numbers = { producerId, producerEpoch, baseSequence: sequence }
    const records = encodeBatch(batch, { codec, ...numbers, transactional: true })
    const request = {
      transactionalId: style.transactionalId,
      acks: -1,
      timeoutMs: 1_500,
      topicData: [{ name: view.topic, topicId: ZERO_UUID, partitionData: [{ index: view.partition, records }] }],
    }
    const [least, most] = this.versions.produce
    const versions = [codec === 'zstd' ? Math.max(least, ZSTD_SINCE) : least, most] as const
    let offset: number | null = null
    const isSent = await this.repeat(async () => {
      const connection = client.connectionTo(view.leader)
      if (connection !== null) this.echo(connection, ProduceApi, versions, request)
      const response = connection === null ? null : await ask(connection, ProduceApi, versions, request)
      const answer = response?.responses[0]?.partitionResponses[0]
      if (answer?.errorCode === ErrorCode.NONE) offset = answer.baseOffset
      else client.view.doubt()
      return answer?.errorCode ?? null
    })
    return isSent ? offset : null
  }

  /** Commits offsets of a group as a part of the transaction. `offsets` has one for each partition of the topic; -1 for none. */
  async commitOffsets(group: Coordinator, topic: string, offsets: readonly number[]): Promise<boolean> {
    const { transactionalId, raisesEpoch } = this.style
    const common = { transactionalId, groupId: group.group, ...(this.identity ?? NOBODY) }
    if (!raisesEpoch) {
      const isAdded = await this.repeat(async () => {
        const response = await this.askCoordinator(AddOffsetsToTxnApi, [0, 4], common)
        return response?.errorCode ?? null
      })
      if (!isAdded) return false
    }
    const partitions = offsets.flatMap((committedOffset, partitionIndex) =>
      committedOffset < 0
        ? []
        : [{ partitionIndex, committedOffset, committedLeaderEpoch: -1, committedMetadata: null }],
    )
    const member = { generationId: -1, memberId: '', groupInstanceId: null }
    const request = { ...common, ...member, topics: [{ name: topic, partitions }] }
    return this.repeat(async () => {
      const connection = group.connection()
      if (connection === null) return null
      const response = await ask(connection, TxnOffsetCommitApi, this.versions.offsets, request)
      const errors = response?.topics.flatMap((one) => one.partitions.map(({ errorCode }) => errorCode)) ?? null
      const error = errors?.find((code) => code !== ErrorCode.NONE) ?? (errors === null ? null : ErrorCode.NONE)
      if (error !== ErrorCode.NONE) group.doubt()
      return error
    })
  }

  /** Ends the transaction, and records its outcome. */
  async end(transaction: LedgerTransaction, commit: boolean): Promise<void> {
    const { transactionalId, raisesEpoch } = this.style
    const request = { transactionalId, ...(this.identity ?? NOBODY), committed: commit }
    if (commit) transaction.outcome = 'unknown'
    for (;;) {
      const response = await this.askCoordinator(EndTxnApi, this.versions.endTxn, request, raisesEpoch)
      const error = response?.errorCode ?? null
      if (response !== null && error === ErrorCode.NONE) {
        transaction.outcome = commit ? 'committed' : 'aborted'
        if (raisesEpoch) this.become(response)
        return
      }
      if (error !== null && FINAL.has(error)) {
        // After a timeout the producer may send an abort, and gets the next epoch.
        if (error === ErrorCode.INVALID_TXN_STATE && commit && raisesEpoch) return this.end(transaction, false)
        // An earlier attempt may have committed the transaction, before another instance has fenced this one.
        if (!commit || error === ErrorCode.INVALID_TXN_STATE) transaction.outcome = 'aborted'
        this.identity = null
        this.isFenced = error !== ErrorCode.INVALID_TXN_STATE
        return
      }
      this.isUnsure ||= !raisesEpoch
      await this.again(response)
    }
  }

  private get versions(): typeof OLD | typeof NEW {
    return this.style.raisesEpoch ? NEW : OLD
  }

  private become({ producerId, producerEpoch }: Identity): void {
    this.identity = { producerId, producerEpoch }
    this.isUnsure = false
    this.sequences.clear()
  }

  private async add(view: PartitionView): Promise<boolean> {
    const { producerId, producerEpoch } = this.identity ?? NOBODY
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: this.style.transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: view.topic, partitions: [view.partition] }],
    }
    const isAdded = await this.repeat(async () => {
      const response = await this.askCoordinator(AddPartitionsToTxnApi, [0, CLIENT_ADDS_UNTIL], request)
      return response?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode ?? null
    })
    if (isAdded) this.added.add(view)
    return isAdded
  }

  /** Retries a request until it succeeds. Returns false if it cannot succeed any more, or has not for a long time. */
  private async repeat(attempt: () => Promise<number | null>): Promise<boolean> {
    const untilUs = this.client.nowUs + RETRY_TIMEOUT_US
    for (this.attempts = 1; ; this.attempts++) {
      const error = await attempt()
      if (error === ErrorCode.NONE) return true
      this.isUnsure ||= !this.style.raisesEpoch
      if ((error !== null && FINAL.has(error)) || this.client.nowUs >= untilUs) return false
      await sleep(this.client, AGAIN_US)
    }
  }

  // oxlint-disable-next-line max-params -- an API, its versions, the request, and whether a copy may arrive late.
  private async askCoordinator<Q, R>(
    api: Api<Q, R>,
    versions: Versions,
    request: Q,
    echoes = false,
  ): Promise<R | null> {
    const connection = this.coordinator.connection()
    if (connection === null) return null
    if (echoes) this.echo(connection, api, versions, request)
    return ask(connection, api, versions, request)
  }

  /** Sometimes sends a duplicate of the request later, on another connection. Nobody waits for the response. */
  // oxlint-disable-next-line max-params -- as in `ask`.
  private echo<Q, R>({ address }: WireConnection, api: Api<Q, R>, [least, most]: Versions, request: Q): void {
    const { client, echoes } = this
    if (!client.draw.chance(ECHO_PERCENT)) return
    this.attempts++
    echoes.to(address)
    client.after(client.draw.between(10_000, 3 * S), () => {
      const connection = echoes.to(address)
      connection?.ask(api, connection.version(api, least, most), request, () => {})
    })
  }

  private again(response: { readonly errorCode: number } | null): Promise<void> {
    if (response?.errorCode !== ErrorCode.CONCURRENT_TRANSACTIONS) this.coordinator.doubt()
    return sleep(this.client, AGAIN_US)
  }
}

type Versions = readonly [least: number, most: number]

// oxlint-disable-next-line max-params -- a request and its versions.
export function ask<Q, R>(
  connection: WireConnection,
  api: Api<Q, R>,
  [least, most]: Versions,
  request: Q,
): Promise<R | null> {
  return new Promise((resolve) => connection.ask(api, connection.version(api, least, most), request, resolve))
}

export function sleep(client: SimClient, us: number): Promise<void> {
  return new Promise((resolve) => client.after(us, resolve))
}
