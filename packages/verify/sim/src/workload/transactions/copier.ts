import { COPIES_TOPIC, type Ledger, type LedgerTransaction, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { OffsetFetchApi } from '@millrace/protocol'
import type { SimClient } from '../client.ts'
import { Coordinator } from '../groups/coordinator.ts'
import { readNextValues } from './committed-reads.ts'
import { sendRequest, TransactionalProducer, type TransactionalOptions } from './transactional-producer.ts'
import { TransactionalRole } from './transactional-role.ts'

export const COPIER_GROUP = 'copiers'
/** The transactional ID that all copier instances share. */
export const COPIER_ID = 'copier'
const PAUSE_MEAN_US = 400_000
/** OffsetFetch v7 is the only version that supports stable offsets and still takes a single group. */
const STABLE_VERSIONS = [7, 7] as const

/** Copies committed transfers to another topic exactly once, by committing its offsets in the same transactions. */
export class Copier extends TransactionalRole {
  private readonly ledger: Ledger
  private readonly options: TransactionalOptions
  private readonly producer: TransactionalProducer
  private readonly group: Coordinator
  /** The next offset of each partition; null until the committed offsets are known. */
  private positions: readonly number[] | null = null
  private count = 0

  constructor(client: SimClient, ledger: Ledger, options: TransactionalOptions) {
    super(client, PAUSE_MEAN_US)
    this.ledger = ledger
    this.options = options
    this.producer = new TransactionalProducer(client, options)
    this.group = new Coordinator(client, COPIER_GROUP)
    ledger.ids.add(options.transactionalId)
  }

  protected async step(): Promise<void> {
    const { client, producer, ledger, options } = this
    const accounts = client.view.partitionsOf(TRANSFERS_TOPIC).length
    if (accounts === 0 || client.view.partitionsOf(COPIES_TOPIC).length < accounts) return client.view.invalidate()
    // The previous instance may have committed just before it was fenced, so fetch the offsets again.
    if (await producer.prepare()) this.positions = null
    this.positions ??= await stableOffsets(client, this.group, accounts)
    if (this.positions === null) return
    const transaction = ledger.begin(options.transactionalId, `${client.name}:${this.count++}`, client.nowUs)
    const next = await this.copy(transaction, this.positions)
    if (next === null && transaction.writes.length === 0) return
    const isSent = next !== null && (await producer.commitOffsets(this.group, TRANSFERS_TOPIC, next))
    await producer.end(transaction, isSent && client.draw.chance(90))
    this.positions = transaction.outcome === 'committed' ? next : null
  }

  /** Copies a round of records. Returns the next positions, or null if there was nothing to copy or a write failed. */
  private async copy(transaction: LedgerTransaction, positions: readonly number[]): Promise<readonly number[] | null> {
    const { client, producer } = this
    const next = [...positions]
    for (const [partition, position] of positions.entries()) {
      const from = client.view.find(TRANSFERS_TOPIC, partition)
      const to = client.view.find(COPIES_TOPIC, partition)
      const read = from && (await readNextValues(client, from, Math.max(0, position)))
      if (to === null || read === null || read.values.length === 0) continue
      const writes = read.values.map(({ value }) => ({ topic: COPIES_TOPIC, partition, value, offset: -1 }))
      transaction.writes.push(...writes)
      if (!(await producer.send(to, writes))) return null
      next[partition] = read.next
    }
    return transaction.writes.length === 0 ? null : next
  }
}

/** Fetches the copiers' stable committed offsets, or returns null if they are unavailable. */
export async function stableOffsets(
  client: SimClient,
  group: Coordinator,
  partitions: number,
): Promise<readonly number[] | null> {
  const connection = group.connection()
  if (connection === null) return null
  const partitionIndexes = Array.from({ length: partitions }, (_, at) => at)
  const topics = [{ name: TRANSFERS_TOPIC, topicId: ZERO_UUID, partitionIndexes }]
  const request = { groupId: COPIER_GROUP, topics, groups: [], requireStable: true }
  const response = await sendRequest(connection, OffsetFetchApi, STABLE_VERSIONS, request)
  const found = response?.topics[0]?.partitions ?? []
  const isKnown = response?.errorCode === ErrorCode.NONE && found.length === partitions
  if (isKnown && found.every(({ errorCode }) => errorCode === ErrorCode.NONE))
    return found.toSorted((a, b) => a.partitionIndex - b.partitionIndex).map(({ committedOffset }) => committedOffset)
  if (!found.some(({ errorCode }) => errorCode === ErrorCode.UNSTABLE_OFFSET_COMMIT)) group.invalidate()
  client.view.refresh()
  return null
}
