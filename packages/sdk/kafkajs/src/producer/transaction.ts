import { getOrInsert } from '@millrace/base'
import type { NewOffset, Producer, Transaction as NativeTransaction } from '@millrace/client'
import { KafkaJSNonRetriableError } from '../errors.ts'
import { overlappingCommits } from '../overlapping-commits.ts'
import type { TransactionOffsets } from '../transaction-offsets.ts'
import type { Offsets } from '../types.ts'

const ABORTED = new KafkaJSNonRetriableError('The transaction was aborted')

/**
 * Provides KafkaJS's explicit `commit` and `abort` on top of the native client, which runs a transaction as a callback.
 * The callback stays pending until the application calls one of the two.
 */
export class TransactionHandle {
  /** Resolves when records can be sent. */
  readonly opened: Promise<NativeTransaction>
  private readonly decision = Promise.withResolvers<unknown>()
  private readonly sends = new Set<Promise<unknown>>()
  private readonly committed: TransactionOffsets
  private readonly outcome: Promise<void>
  /** The offsets to commit, by group and partition. */
  private readonly offsets = new Map<string, Map<string, NewOffset>>()
  /**
   * The transaction's state. `failed` means that the native client has aborted it. `undecided` means that the outcome
   * of the commit is unknown.
   */
  private state: 'open' | 'ending' | 'failed' | 'undecided' | 'ended' = 'open'

  constructor(producer: Producer, committed: TransactionOffsets) {
    const opening = Promise.withResolvers<NativeTransaction>()
    this.committed = committed
    this.opened = opening.promise
    this.outcome = producer.transaction(async (transaction) => {
      opening.resolve(transaction)
      await this.decision.promise
      for (const [group, offsets] of this.offsets) transaction.commitOffsets({ group, offsets: [...offsets.values()] })
    })
    this.outcome.then(
      () => {
        this.state = 'ended'
        for (const [group, offsets] of this.offsets) committed.add(group, offsets.values())
      },
      (error: Error) => {
        this.state = error === ABORTED ? 'ended' : 'failed'
        opening.reject(error)
        if (!('maybeCommitted' in error)) return
        this.state = 'undecided'
        for (const group of this.offsets.keys()) committed.forget(group)
      },
    )
  }

  get isActive(): boolean {
    return this.state === 'open'
  }

  /**
   * Throws if the last commit's outcome is unknown. Starting a new transaction would complete that commit, and the
   * application's retry of the same work would then create duplicates.
   */
  checkDecided(): void {
    if (this.state !== 'undecided') return
    const message =
      'The previous transaction may be committed. Reconnect the producer, and resume from the committed offsets.'
    throw Object.assign(new KafkaJSNonRetriableError(message), { maybeCommitted: true })
  }

  checkActive(): void {
    // Programs match on the words "once ended".
    if (!this.isActive) throw new KafkaJSNonRetriableError('A transaction takes no calls once ended. Begin a new one.')
  }

  addOffsets({ consumerGroupId, topics }: Offsets & { consumerGroupId: string }): void {
    this.checkActive()
    if (!consumerGroupId) throw new KafkaJSNonRetriableError(`Invalid consumerGroupId ${consumerGroupId}`)
    const offsets = getOrInsert(this.offsets, consumerGroupId, () => new Map<string, NewOffset>())
    for (const { topic, partitions } of topics)
      for (const entry of partitions as { partition: number | string; offset: string; metadata?: string }[]) {
        const partition = Number(entry.partition)
        const metadata = entry.metadata || this.committed.startMark(consumerGroupId, { topic, partition })
        offsets.set(`${topic}/${partition}`, {
          topic,
          partition,
          offset: Number(entry.offset),
          ...(metadata && { metadata }),
        })
      }
  }

  /**
   * Registers a send that the commit must wait for. The native client cannot do this itself, because it does not know
   * about sends that are still waiting for metadata.
   */
  track(send: Promise<unknown>): void {
    const forget = (): void => void this.sends.delete(send)
    this.sends.add(send)
    send.then(forget, forget)
  }

  /** Resolves when a commit or abort that has begun is complete. */
  async settled(): Promise<void> {
    if (this.state === 'ending') await this.outcome.catch(() => undefined)
  }

  async commit(): Promise<void> {
    this.checkActive()
    this.state = 'ending'
    this.decision.resolve(Promise.all([...this.sends, ...[...this.offsets.keys()].flatMap(overlappingCommits)]))
    await this.outcome
  }

  /**
   * Aborts the transaction. As in KafkaJS, this rejects if the commit has failed or the producer is fenced. Some
   * handlers catch an error and call `abort` without rethrowing. Without the rejection, such a handler would appear to
   * succeed, and its message would be skipped.
   */
  async abort(): Promise<void> {
    if (this.state !== 'failed' && this.state !== 'undecided') {
      this.checkActive()
      this.state = 'ending'
      this.decision.reject(ABORTED)
    }
    await this.outcome.catch((error: Error) => {
      if (error !== ABORTED) throw error
    })
  }
}
