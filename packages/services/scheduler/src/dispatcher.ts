import { ErrorCode } from '@millrace/base'
import { type Client, KafkaError, SendAllError, type Transaction } from '@millrace/client'
import type { ClientClock } from '@millrace/client/internal'
import { CATCH_UP_MS, claim, ClaimProducer, ConflictError } from './claim.ts'
import { Payloads, type WaitingRecord } from './payloads.ts'
import { route, type Routed } from './routing.ts'
import type { ScheduleLog } from './schedule-log.ts'
import { describeTarget, ensureDeadLetterTopic, type Target } from './topics.ts'

export interface DispatcherDeps {
  readonly client: Client
  readonly clock: ClientClock
  /** Returns a number that increases with each call. */
  readonly nextTurn: () => number
  /** Called after each commit. */
  readonly committed: (counts: { readonly delivered: number; readonly deadLetters: number }) => void
}

interface Outgoing extends Routed {
  readonly waiting: WaitingRecord
}

const MAX_TRANSACTION_RECORDS = 1_000
/** How long the target topic's partitions and settings are cached. */
const TARGET_MAX_AGE_MS = 1_000

/** The errors that are caused by a record itself, as opposed to the state of the cluster. */
const REJECTIONS: ReadonlySet<number> = new Set([
  ErrorCode.MESSAGE_TOO_LARGE,
  ErrorCode.RECORD_LIST_TOO_LARGE,
  ErrorCode.INVALID_RECORD,
])

/** Thrown when the target topic rejects a record of the transaction. */
class RejectionError extends Error {
  override readonly name = 'RejectionError'
}

/**
 * Delivers the due records of one schedule topic. One transaction both writes a record to its target and writes the
 * tombstone that removes it from the schedule. A new dispatcher fences its predecessor, which aborts any transaction
 * left open.
 */
export class Dispatcher {
  private readonly deps: DispatcherDeps
  private readonly log: ScheduleLog
  private readonly payloads: Payloads
  private readonly producer: ClaimProducer
  private target: { readonly found: Target | null; readonly atMs: number } | null = null
  /**
   * The most records per transaction. It is halved after each conflict or rejection, to isolate the offending record.
   */
  private limit = MAX_TRANSACTION_RECORDS
  /**
   * A record that the target topic rejected even when it was alone in a transaction. The next attempt turns it into a
   * dead letter.
   */
  private rejected: { readonly offset: number; readonly message: string } | null = null

  constructor(deps: DispatcherDeps, log: ScheduleLog) {
    this.deps = deps
    this.log = log
    this.payloads = new Payloads(deps, log)
    this.producer = new ClaimProducer(deps.client, { transactionalId: log.topic })
  }

  /**
   * Delivers the earliest records that are due at `nowMs`, if any. Resolves once the index shows that they were
   * delivered, or that another writer changed the schedule.
   */
  async deliver(nowMs: number): Promise<void> {
    const outgoing = await this.prepare(nowMs)
    if (outgoing.length === 0) return
    try {
      const end = await this.producer.transaction((transaction) => this.write(transaction, outgoing, nowMs))
      const deadLetters = outgoing.filter(({ isDeadLetter }) => isDeadLetter).length
      this.deps.committed({ delivered: outgoing.length - deadLetters, deadLetters })
      this.limit = Math.min(2 * this.limit, MAX_TRANSACTION_RECORDS)
      await this.log.reach(end, CATCH_UP_MS)
    } catch (error) {
      this.target = null
      if (!(error instanceof ConflictError || error instanceof RejectionError)) throw error
      this.limit = Math.ceil(outgoing.length / 2)
      if (error instanceof RejectionError && outgoing.length === 1)
        this.rejected = { offset: (outgoing[0] as Outgoing).waiting.offset, message: error.message }
    }
  }

  /** Called when nothing is due soon. */
  idle(): void {
    this.payloads.clear()
  }

  /** Closes the dispatcher, aborting any open transaction. */
  async close(): Promise<void> {
    this.payloads.close()
    await this.producer[Symbol.asyncDispose]()
  }

  private async prepare(nowMs: number): Promise<readonly Outgoing[]> {
    const { log, rejected } = this
    const target = await this.currentTarget()
    const context = {
      target: log.target,
      limits: target?.limits ?? null,
      nowMs,
      anyPartition: this.anyPartition(target),
    }
    const records = await this.payloads.read(log.index.due(nowMs, this.limit))
    const routed = records.map((waiting) => {
      return { waiting, ...route(waiting, context, waiting.offset === rejected?.offset ? rejected.message : null) }
    })
    const outgoing = beforeOutage(routed, target)
    if (outgoing.some(({ isDeadLetter }) => isDeadLetter)) await ensureDeadLetterTopic(this.deps.client, log.target)
    return outgoing
  }

  /** Picks the partition for records without a key, rotating through the writable partitions with each transaction. */
  private anyPartition(target: Target | null): number {
    const writable = target?.metadata.partitions.filter(({ partition }) => !target.unwritable.has(partition)) ?? []
    return writable[this.deps.nextTurn() % writable.length]?.partition ?? 0
  }

  private async currentTarget(): Promise<Target | null> {
    const { client, clock } = this.deps
    if (this.target === null || clock.now() - this.target.atMs > TARGET_MAX_AGE_MS)
      this.target = { found: await describeTarget(client, this.log.target), atMs: clock.now() }
    return this.target.found
  }

  /** Writes the tombstones and the due records. Resolves with the offset after the tombstones. */
  private async write(transaction: Transaction, outgoing: readonly Outgoing[], nowMs: number): Promise<number> {
    const by = { value: null, timestamp: nowMs }
    const end = await claim(
      transaction,
      this.log,
      outgoing.map(({ waiting }) => ({ waiting, by })),
    )
    const compression =
      (['zstd', 'gzip'] as const).find((name) => outgoing.some(({ codec }) => codec === name)) ?? 'none'
    const records = outgoing.map(({ record }) => record)
    await transaction.sendAll(records, { compression }).catch((error: unknown) => {
      throw asRejection(error, outgoing) ?? error
    })
    return end
  }
}

/**
 * Returns the records up to, but not including, the first record whose target partition is unwritable. That record
 * would stall the transaction, which would block consumers of the other partitions until the transaction aborts.
 */
function beforeOutage(outgoing: readonly Outgoing[], target: Target | null): readonly Outgoing[] {
  const at = outgoing.findIndex(
    ({ isDeadLetter, record }) => !isDeadLetter && target?.unwritable.has(record.partition ?? -1),
  )
  if (at !== 0) return at < 0 ? outgoing : outgoing.slice(0, at)
  const { topic, partition } = (outgoing[0] as Outgoing).record
  const problem = 'it has no leader, or fewer in-sync replicas than min.insync.replicas'
  throw new KafkaError(ErrorCode.NOT_ENOUGH_REPLICAS, `topic ${topic} partition ${partition}`, problem)
}

/**
 * Returns a `RejectionError` if the error was caused by a record's content, or else null. An invalid timestamp is
 * blamed on the record only if the application set the timestamp. If the scheduler set it, the error means that the
 * broker's clock is wrong.
 */
function asRejection(error: unknown, outgoing: readonly Outgoing[]): RejectionError | null {
  if (!(error instanceof SendAllError)) return null
  const found = error.outcomes.find((outcome, at) => {
    const { isDeadLetter, hasOwnTimestamp } = outgoing[at] as Outgoing
    if (isDeadLetter || !(outcome instanceof KafkaError)) return false
    return REJECTIONS.has(outcome.code) || (hasOwnTimestamp && outcome.code === ErrorCode.INVALID_TIMESTAMP)
  })
  return found instanceof Error ? new RejectionError(found.message) : null
}
