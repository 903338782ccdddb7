import { ErrorCode } from '@millrace/base'
import {
  type Client,
  KafkaError,
  type Producer,
  type ProducerOptions,
  type ProducerRecord,
  type Transaction,
} from '@millrace/client'
import type { WaitingRecord } from './payloads.ts'
import type { ScheduleLog } from './schedule-log.ts'

/** A record was cancelled, replaced or delivered since it was read. The transaction must abort, and may be retried with the current records. */
export class ConflictError extends Error {
  override readonly name = 'ConflictError'
}

/**
 * How long a claim waits for its reader to catch up, which earlier transactions block. A claim that gave up soon would
 * start again behind the next one, and overlapping ones would block it forever.
 */
export const CATCH_UP_MS = 50_000

/** The options of a producer for claims. The records of a claim must form one batch. */
const CLAIM_PRODUCER = {
  lingerMs: 0,
  batchBytes: 512 << 10,
  deliveryTimeoutMs: 10_000,
  injectTraceContext: false,
} as const

type ClaimOptions = Pick<ProducerOptions, 'transactionalId' | 'compression'>

/**
 * Runs the transactions of claims. It halves their timeout until the brokers accept it, because reading their
 * `transaction.max.timeout.ms` would need another permission.
 */
export class ClaimProducer {
  private readonly open: () => Producer
  private timeoutMs = CATCH_UP_MS + 10_000
  private producer: Producer

  constructor(client: Client, options: ClaimOptions) {
    this.open = () => client.producer({ ...CLAIM_PRODUCER, ...options, transactionTimeoutMs: this.timeoutMs })
    this.producer = this.open()
  }

  async transaction<T>(work: (transaction: Transaction) => Promise<T>): Promise<T> {
    const { producer } = this
    try {
      return await producer.transaction(work)
    } catch (error) {
      const isTooLong = error instanceof KafkaError && error.code === ErrorCode.INVALID_TRANSACTION_TIMEOUT
      if (!isTooLong || this.timeoutMs === 1) throw error
      this.timeoutMs = Math.floor(this.timeoutMs / 2)
      this.producer = this.open()
      await producer.close({ timeoutMs: 0 })
      return this.transaction(work)
    }
  }

  /** Aborts a transaction that is still open. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.producer.close({ timeoutMs: 0 })
  }
}

/** A waiting record, and the record with its ID that takes its position: a tombstone, or a new version. */
export interface Replacement {
  readonly waiting: WaitingRecord
  readonly by: Omit<ProducerRecord, 'topic' | 'partition' | 'key'>
}

/**
 * A compare-and-swap on waiting records: writes their replacements, and resolves with the offset after them if nothing else has changed these IDs before.
 * Rejects with `ConflictError` otherwise.
 *
 * Without it, a replacement by an application could be lost:
 * 1. The scheduler reads `reminder-7` at offset 10, which is due.
 * 2. An application postpones `reminder-7` until tomorrow, at offset 20.
 * 3. The scheduler delivers offset 10 and writes its tombstone at offset 21, which also removes offset 20.
 *
 * So the tombstone is written first, and the log decides: once the index has all records before offset 21, it shows offset 20, and the transaction
 * aborts. The same keeps a cancelled record from being delivered, and two schedulers from delivering the same one.
 */
export async function claim(
  transaction: Transaction,
  log: ScheduleLog,
  replacements: readonly Replacement[],
): Promise<number> {
  const { topic, index } = log
  const records = replacements.map(({ waiting, by }) => ({ ...by, topic, partition: 0, key: waiting.key }))
  const sent = await transaction.sendAll(records)
  const first = sent[0]?.offset ?? -1
  // Readers stop at the first record of an open transaction, so they cannot see what was written between its batches.
  if (first < 0 || sent.some(({ offset }, at) => offset !== first + at))
    throw new ConflictError(`topic ${topic}: other records were written between those of a claim`)
  await log.reach(first, CATCH_UP_MS)
  const changed = replacements.find(({ waiting }) => index.get(waiting.key)?.offset !== waiting.offset)
  if (changed !== undefined)
    throw new ConflictError(`topic ${topic}: the record at offset ${changed.waiting.offset} is no longer waiting`)
  return first + sent.length
}
