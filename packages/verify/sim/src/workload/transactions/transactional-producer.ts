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
import { toRecords } from '../produce-batch.ts'
import type { WireConnection } from '../wire.ts'

const S = 1_000_000
const RETRY_US = 50_000
/** How long a request of an open transaction is retried before the transaction is aborted. */
const RETRY_TIMEOUT_US = 8 * S
/** The percentage of requests that are sent again later on another connection, as delayed duplicates. */
const DUPLICATE_PERCENT = 5
const TRANSACTION_KEY = 1

/** The API versions before and after KIP-890, which bumps the epoch for every transaction. */
const OLD = { produce: [3, 11], endTxn: [0, 4], offsets: [3, 4] } as const
const NEW = { produce: [12, 12], endTxn: [5, 5], offsets: [5, 5] } as const
/** The first version of Produce that allows zstd. */
const ZSTD_SINCE = 7
/**
 * The first InitProducerId version that lets a producer keep its ID (KIP-360), and the last AddPartitionsToTxn version
 * for clients.
 */
const KEEPS_ID_SINCE = 3
const CLIENT_ADDS_UNTIL = 3

export interface TransactionalOptions {
  readonly transactionalId: string
  /**
   * Whether to use the KIP-890 protocol: every transaction bumps the producer epoch, and partition leaders add their
   * partitions to the transaction implicitly.
   */
  readonly raisesEpoch: boolean
  readonly timeoutMs: number
  readonly codec: Codec
}

interface Identity {
  readonly producerId: number
  readonly producerEpoch: number
}

const NOBODY: Identity = { producerId: -1, producerEpoch: -1 }

/** Errors that mean that the producer is fenced or its transaction has already ended. All others are retried. */
const FINAL: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.INVALID_TXN_STATE,
])

/**
 * A transactional producer that behaves like Kafka's clients. It retries every request until a response arrives. It
 * also sends delayed duplicates of some requests on separate connections.
 *
 * Without KIP-890, a delayed EndTxn could end the wrong transaction. In that mode, the producer therefore requests a
 * new epoch after any lost response.
 */
export class TransactionalProducer {
  private readonly client: SimClient
  private readonly options: TransactionalOptions
  private readonly coordinator: Coordinator
  private readonly echoes: Connections
  private identity: Identity | null = null
  /** Whether a request of the current epoch may still be in flight. */
  private isUnsure = false
  /** Whether another instance has taken over the transactional ID. */
  private isFenced = false
  private readonly sequences = new Map<PartitionView, number>()
  private added = new Set<PartitionView>()
  /** How many times the last request to a partition or group was sent. Earlier attempts may still arrive. */
  attempts = 0

  constructor(client: SimClient, options: TransactionalOptions) {
    this.client = client
    this.options = options
    this.coordinator = new Coordinator(client, options.transactionalId, TRANSACTION_KEY)
    this.echoes = client.newConnections()
  }

  get producerId(): number {
    return (this.identity ?? NOBODY).producerId
  }

  /**
   * Requests a new producer epoch if necessary, which fences the previous producer instance. Returns whether a new
   * epoch was requested.
   */
  async prepare(): Promise<boolean> {
    this.added = new Set()
    if (this.identity !== null && !this.isUnsure) return false
    // Back off after being fenced, or two instances would keep fencing each other and never commit.
    if (this.isFenced) await sleep(this.client, this.client.draw.between(S, 5 * S))
    this.isFenced = false
    const { transactionalId, timeoutMs: transactionTimeoutMs } = this.options
    for (let known = this.identity ?? NOBODY; ;) {
      const request = { transactionalId, transactionTimeoutMs, ...known }
      const response = await this.sendToCoordinator(InitProducerIdApi, [KEEPS_ID_SINCE, 5], request)
      if (response?.errorCode === ErrorCode.NONE) {
        this.setIdentity(response)
        return true
      }
      if (FINAL.has(response?.errorCode ?? 0)) known = NOBODY
      await this.backOff(response)
    }
  }

  /** Sends values to a partition. Returns false if the transaction must be aborted. */
  async send(view: PartitionView, writes: readonly TransactionalWrite[]): Promise<boolean> {
    const values = writes.map(({ value }) => ({ name: value, padding: 0 }))
    const offset = await this.sendRecords(view, toRecords(values, this.client.nowMs))
    if (offset === null) return false
    writes.forEach((write, at) => (write.offset = offset + at))
    return true
  }

  /**
   * Sends a batch to a partition. Returns the offset of its first record, or null if the transaction must be aborted.
   */
  async sendRecords(view: PartitionView, batch: readonly NewRecord[]): Promise<number | null> {
    const { client, options } = this
    if (!options.raisesEpoch && !this.added.has(view) && !(await this.add(view))) return null
    const { producerId, producerEpoch } = this.identity ?? NOBODY
    const sequence = this.sequences.get(view) ?? 0
    this.sequences.set(view, sequence + batch.length)
    const { codec } = options
    const numbers = { producerId, producerEpoch, baseSequence: sequence }
    const records = encodeBatch(batch, { codec, ...numbers, transactional: true })
    const request = {
      transactionalId: options.transactionalId,
      acks: -1,
      timeoutMs: 1_500,
      topicData: [{ name: view.topic, topicId: ZERO_UUID, partitionData: [{ index: view.partition, records }] }],
    }
    const [min, max] = this.versions.produce
    const versions = [codec === 'zstd' ? Math.max(min, ZSTD_SINCE) : min, max] as const
    let offset: number | null = null
    const isSent = await this.retry(async () => {
      const connection = client.connectionTo(view.leader)
      if (connection !== null) this.sendDuplicate(connection, ProduceApi, versions, request)
      const response = connection === null ? null : await sendRequest(connection, ProduceApi, versions, request)
      const answer = response?.responses[0]?.partitionResponses[0]
      if (answer?.errorCode === ErrorCode.NONE) offset = answer.baseOffset
      else client.view.invalidate()
      return answer?.errorCode ?? null
    })
    return isSent ? offset : null
  }

  /** Commits a group's offsets in the transaction. `offsets` is indexed by partition, and -1 skips a partition. */
  async commitOffsets(group: Coordinator, topic: string, offsets: readonly number[]): Promise<boolean> {
    const { transactionalId, raisesEpoch } = this.options
    const common = { transactionalId, groupId: group.group, ...(this.identity ?? NOBODY) }
    if (!raisesEpoch) {
      const isAdded = await this.retry(async () => {
        const response = await this.sendToCoordinator(AddOffsetsToTxnApi, [0, 4], common)
        return this.followCoordinator(response?.errorCode)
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
    return this.retry(async () => {
      const connection = group.connection()
      if (connection === null) return null
      const response = await sendRequest(connection, TxnOffsetCommitApi, this.versions.offsets, request)
      const errors = response?.topics.flatMap((result) => result.partitions.map(({ errorCode }) => errorCode)) ?? null
      const error = errors?.find((code) => code !== ErrorCode.NONE) ?? (errors === null ? null : ErrorCode.NONE)
      if (error !== ErrorCode.NONE) group.invalidate()
      return error
    })
  }

  /** Ends the transaction, and records its outcome. */
  async end(transaction: LedgerTransaction, commit: boolean): Promise<void> {
    const { transactionalId, raisesEpoch } = this.options
    const request = { transactionalId, ...(this.identity ?? NOBODY), committed: commit }
    if (commit) transaction.outcome = 'unknown'
    for (;;) {
      const response = await this.sendToCoordinator(EndTxnApi, this.versions.endTxn, request, raisesEpoch)
      const error = response?.errorCode ?? null
      if (response !== null && error === ErrorCode.NONE) {
        transaction.outcome = commit ? 'committed' : 'aborted'
        if (raisesEpoch) this.setIdentity(response)
        return
      }
      if (error !== null && FINAL.has(error)) {
        // The commit failed because the transaction timed out. With KIP-890, send an abort instead, to obtain the next
        // producer epoch.
        if (error === ErrorCode.INVALID_TXN_STATE && commit && raisesEpoch) return this.end(transaction, false)
        // The outcome of a fenced commit stays unknown, because an earlier attempt may have succeeded.
        if (!commit || error === ErrorCode.INVALID_TXN_STATE) transaction.outcome = 'aborted'
        this.identity = null
        this.isFenced = error !== ErrorCode.INVALID_TXN_STATE
        return
      }
      this.isUnsure ||= !raisesEpoch
      await this.backOff(response)
    }
  }

  private get versions(): typeof OLD | typeof NEW {
    return this.options.raisesEpoch ? NEW : OLD
  }

  private setIdentity({ producerId, producerEpoch }: Identity): void {
    this.identity = { producerId, producerEpoch }
    this.isUnsure = false
    this.sequences.clear()
  }

  private async add(view: PartitionView): Promise<boolean> {
    const { producerId, producerEpoch } = this.identity ?? NOBODY
    const request = {
      transactions: [],
      v3AndBelowTransactionalId: this.options.transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: view.topic, partitions: [view.partition] }],
    }
    const isAdded = await this.retry(async () => {
      const response = await this.sendToCoordinator(AddPartitionsToTxnApi, [0, CLIENT_ADDS_UNTIL], request)
      return this.followCoordinator(response?.resultsByTopicV3AndBelow[0]?.resultsByPartition[0]?.partitionErrorCode)
    })
    if (isAdded) this.added.add(view)
    return isAdded
  }

  /** Retries a request until it succeeds. Returns false on a fatal error or after `RETRY_TIMEOUT_US`. */
  private async retry(attempt: () => Promise<number | null>): Promise<boolean> {
    const untilUs = this.client.nowUs + RETRY_TIMEOUT_US
    for (this.attempts = 1; ; this.attempts++) {
      const error = await attempt()
      if (error === ErrorCode.NONE) return true
      this.isUnsure ||= !this.options.raisesEpoch
      if ((error !== null && FINAL.has(error)) || this.client.nowUs >= untilUs) return false
      await sleep(this.client, RETRY_US)
    }
  }

  // oxlint-disable-next-line max-params -- an API, its versions, the request, and whether a copy may arrive late.
  private async sendToCoordinator<Q, R>(
    api: Api<Q, R>,
    versions: Versions,
    request: Q,
    echoes = false,
  ): Promise<R | null> {
    const connection = this.coordinator.connection()
    if (connection === null) return null
    if (echoes) this.sendDuplicate(connection, api, versions, request)
    return sendRequest(connection, api, versions, request)
  }

  /** Sometimes sends a duplicate of the request later, on another connection. Nobody waits for the response. */
  // oxlint-disable-next-line max-params -- as in `ask`.
  private sendDuplicate<Q, R>({ address }: WireConnection, api: Api<Q, R>, [min, max]: Versions, request: Q): void {
    const { client, echoes } = this
    if (!client.draw.chance(DUPLICATE_PERCENT)) return
    this.attempts++
    echoes.to(address)
    client.after(client.draw.between(10_000, 3 * S), () => {
      const connection = echoes.to(address)
      connection?.request(api, connection.version(api, min, max), request, () => {})
    })
  }

  /** Returns a response's error code, or null without a response. Forgets a coordinator that may have moved. */
  private followCoordinator(error: number | undefined): number | null {
    if (error !== ErrorCode.NONE && error !== ErrorCode.CONCURRENT_TRANSACTIONS) this.coordinator.invalidate()
    return error ?? null
  }

  private backOff(response: { readonly errorCode: number } | null): Promise<void> {
    this.followCoordinator(response?.errorCode)
    return sleep(this.client, RETRY_US)
  }
}

type Versions = readonly [least: number, most: number]

// oxlint-disable-next-line max-params -- a request and its versions.
export function sendRequest<Q, R>(
  connection: WireConnection,
  api: Api<Q, R>,
  [min, max]: Versions,
  request: Q,
): Promise<R | null> {
  return new Promise((resolve) => connection.request(api, connection.version(api, min, max), request, resolve))
}

export function sleep(client: SimClient, us: number): Promise<void> {
  return new Promise((resolve) => client.after(us, resolve))
}
