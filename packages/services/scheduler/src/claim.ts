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

/**
 * Thrown if a scheduled record was cancelled, replaced or delivered after it was read. The transaction must abort, and
 * may be retried with the current records.
 */
export class ConflictError extends Error {
  override readonly name = 'ConflictError'
}

/**
 * How long `claim` waits for earlier open transactions to end, so that `ScheduleLog` can read up to the claim's
 * records. The timeout is long to avoid starvation: a retry appends its records again, and must then wait for any
 * transactions that have begun in the meantime.
 */
export const CATCH_UP_MS = 50_000

/** The producer options for `claim`. All records of one `claim` call must be sent in a single batch. */
const CLAIM_PRODUCER = {
  lingerMs: 0,
  batchBytes: 512 << 10,
  deliveryTimeoutMs: 10_000,
  injectTraceContext: false,
} as const

type ClaimOptions = Pick<ProducerOptions, 'transactionalId' | 'compression'>

/**
 * Runs the transactions for `claim`. If the brokers reject the transaction timeout, it is halved until they accept it.
 * This avoids reading `transaction.max.timeout.ms`, which would need an extra permission.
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

  /** Closes the producer, aborting any open transaction. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.producer.close({ timeoutMs: 0 })
  }
}

/** A waiting record, and the tombstone or new version that replaces it. */
export interface Replacement {
  readonly waiting: WaitingRecord
  readonly by: Omit<ProducerRecord, 'topic' | 'partition' | 'key'>
}

/**
 * A compare-and-swap on waiting records. Writes their replacements, and resolves with the next offset. Rejects with
 * `ConflictError` if another writer changed one of the IDs first.
 *
 * Without this check, an application's update could be lost:
 * 1. The scheduler reads `reminder-7` at offset 10, which is due.
 * 2. An application postpones `reminder-7` until tomorrow, at offset 20.
 * 3. The scheduler delivers offset 10 and writes its tombstone at offset 21, which also removes offset 20.
 *
 * So the scheduler writes the tombstone first, and waits for the index to reach offset 21. It then sees offset 20, and
 * aborts. The same check prevents the delivery of a cancelled record, and duplicate delivery by two schedulers.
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
  // Require contiguous offsets. While this transaction is open, `log` can read only up to `first`. If another writer's
  // record lay between ours, the conflict check below would miss it.
  if (first < 0 || sent.some(({ offset }, at) => offset !== first + at))
    throw new ConflictError(`topic ${topic}: other records were written between those of a claim`)
  await log.reach(first, CATCH_UP_MS)
  const changed = replacements.find(({ waiting }) => index.get(waiting.key)?.offset !== waiting.offset)
  if (changed !== undefined)
    throw new ConflictError(`topic ${topic}: the record at offset ${changed.waiting.offset} is no longer waiting`)
  return first + sent.length
}
