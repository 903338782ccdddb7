import { assert } from '@millrace/base'
import type { NewRecord } from '../state/topic-log.ts'
import { repeat, serialQueue } from './scheduling.ts'
import type { DeliveryDeps } from './source-delivery.ts'
import type { Delivery, SourceItem } from './source-loop.ts'
import { SourceTransaction } from './source-transaction.ts'

export interface TransactionOptions {
  /** The transaction boundary: after each `poll`, at an interval, or defined by the connector. */
  readonly boundary: 'poll' | 'interval' | 'connector'
  /** The commit interval, which must be shorter than the transaction timeout. */
  readonly intervalMs: number
}

/**
 * Writes records exactly once (KIP-618). Records and their source offsets are committed in the same transaction, so a
 * new task resumes right after the last record that `read_committed` consumers can see.
 */
export class ExactlyOnceDelivery implements Delivery {
  private readonly deps: DeliveryDeps
  private readonly options: TransactionOptions
  private readonly closeController = new AbortController()
  private readonly commitLoop: Promise<void>
  private open: SourceTransaction | null = null
  /** Whether a commit has failed. No later transaction may commit, because that would leave a gap in the records. */
  private hasFailed = false
  private hasCommitted = false
  /**
   * The promise of the last queued step. Writes and commits run one at a time, because the periodic commit can become
   * due while new records are being written.
   */
  private readonly enqueue = serialQueue()

  constructor(deps: DeliveryDeps, options: TransactionOptions) {
    this.deps = deps
    this.options = options
    const commit = (): Promise<void> => this.enqueue(() => this.commit()).catch(deps.fail)
    const { signal } = this.closeController
    this.commitLoop = options.boundary === 'interval' ? repeat(options.intervalMs, signal, commit) : Promise.resolve()
  }

  deliver(items: readonly SourceItem[]): Promise<void> {
    return this.enqueue(async () => {
      for (const part of this.splitAtBoundaries(items)) {
        await this.send(part)
        if (this.endsAfter(part)) await this.commit()
      }
    })
  }

  /** Commits the records that were delivered, before their boundary. */
  flush(): Promise<void> {
    return this.enqueue(() => this.commit()).catch((error: unknown) => {
      this.deps.fail(error)
      throw error
    })
  }

  /**
   * Ends the open transaction. With `transaction.boundary=interval`, it is committed. In the other modes it has not
   * reached its boundary, so it is aborted, and the next task reads its records again.
   */
  async finish(): Promise<void> {
    this.closeController.abort()
    await this.commitLoop
    await this.enqueue(() => (this.options.boundary === 'interval' ? this.commit() : this.abort()))
  }

  /** Splits the records at the connector's transaction boundaries. In other boundary modes, returns a single part. */
  private splitAtBoundaries(items: readonly SourceItem[]): readonly (readonly SourceItem[])[] {
    if (this.options.boundary !== 'connector') return [items]
    const parts: SourceItem[][] = [[]]
    for (const item of items) {
      parts.at(-1)?.push(item)
      if (item.endsTransaction === true) parts.push([])
    }
    return parts.filter((part) => part.length > 0)
  }

  private endsAfter(items: readonly SourceItem[]): boolean {
    if (this.options.boundary === 'connector') return items.at(-1)?.endsTransaction === true
    // The first batch does not wait for the interval, because a source may wait until its start position is stored.
    return this.options.boundary === 'poll' || !this.hasCommitted || this.open?.shouldEnd === true
  }

  private async send(items: readonly SourceItem[]): Promise<void> {
    if (this.hasFailed) throw new Error('the previous transaction could not be committed')
    this.open ??= await SourceTransaction.begin(this.deps)
    await this.open.write(items)
  }

  private async commit(): Promise<void> {
    const { open } = this
    const { offsets, connector, committed } = this.deps
    if (open === null) return
    assert(!this.hasFailed, 'no transaction commits after one has failed')
    this.open = null
    const { all, present } = open.positions
    const topic = offsets.topic.topic
    const records = offsets.toRecords(connector, all)
    this.hasFailed = true
    const sent = await open.commit(records.map((record) => ({ topic, ...record })))
    this.hasFailed = false
    this.hasCommitted = true
    assert(sent.length === records.length, 'a transaction commits every source offset')
    offsets.topic.applyCommitted(
      sent.map(({ partition, offset }, at) => ({ ...(records[at] as NewRecord), partition, offset })),
    )
    await committed(present)
  }

  private async abort(): Promise<void> {
    const { open } = this
    this.open = null
    await open?.abort()
  }
}
