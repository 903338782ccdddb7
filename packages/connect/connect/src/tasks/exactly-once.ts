import type { Producer, Transaction } from '@millrace/client'
import { pause } from '../pause.ts'
import type { NewRecord } from '../state/topic-log.ts'
import { converted, type DeliveryParts, Positions, roomFor } from './source-delivery.ts'
import type { Delivery, SourceItem } from './source-loop.ts'

export interface TransactionOptions {
  /** The transaction boundary: after each `poll`, at an interval, or defined by the connector. */
  readonly boundary: 'poll' | 'interval' | 'connector'
  /** It must be shorter than the transaction timeout. */
  readonly intervalMs: number
}

/**
 * Writes records exactly once (KIP-618): a transaction has the records and their offsets, so that a new task resumes after the last record that
 * `read_committed` consumers can see.
 */
export class ExactlyOnceDelivery implements Delivery {
  private readonly parts: DeliveryParts
  private readonly rules: TransactionOptions
  private readonly closing = new AbortController()
  private readonly regular: Promise<void>
  private open: StreamedTransaction | null = null
  /** A commit has failed. No later transaction may be committed, because records would be missing before it. */
  private hasFailed = false
  /** Steps run one after the other: a transaction can end at its interval while records arrive. */
  private last: Promise<unknown> = Promise.resolve()

  constructor(parts: DeliveryParts, rules: TransactionOptions) {
    this.parts = parts
    this.rules = rules
    this.regular = rules.boundary === 'interval' ? this.commitRegularly() : Promise.resolve()
  }

  deliver(items: readonly SourceItem[]): Promise<void> {
    return this.next(async () => {
      for (const part of this.partsOf(items)) {
        await this.send(part)
        const endsHere = part.at(-1)?.endsTransaction === true
        if (this.rules.boundary === 'poll' || (this.rules.boundary === 'connector' && endsHere)) await this.commit()
      }
    })
  }

  /** A transaction that ends at an interval can be committed here. Any other is incomplete: it is aborted, and the next task reads its records again. */
  async finish(): Promise<void> {
    this.closing.abort()
    await this.regular
    await this.next(() => (this.rules.boundary === 'interval' ? this.commit() : this.abort()))
  }

  /** Splits the records at the transaction boundaries that the connector defines. With other boundaries there is one part. */
  private partsOf(items: readonly SourceItem[]): readonly (readonly SourceItem[])[] {
    if (this.rules.boundary !== 'connector') return [items]
    const parts: SourceItem[][] = [[]]
    for (const item of items) {
      parts.at(-1)?.push(item)
      if (item.endsTransaction === true) parts.push([])
    }
    return parts.filter((part) => part.length > 0)
  }

  private async send(items: readonly SourceItem[]): Promise<void> {
    const { producer, budget, fail } = this.parts
    if (this.hasFailed) throw new Error('the previous transaction could not be committed')
    this.open ??= await StreamedTransaction.begin(producer, fail)
    const { open } = this
    for await (const { records, bytes, positions } of converted(items, this.parts)) {
      const count = records.length
      await roomFor(bytes, this.parts)
      open.positions.addAll(positions.all)
      // A record that cannot be written fails the transaction at once, and not only at its end.
      void open.transaction.sendAll(records).then(
        () => {
          budget.release(bytes)
          this.parts.written(count)
        },
        (error: unknown) => {
          budget.release(bytes)
          open.fail(error)
        },
      )
    }
  }

  private async commit(): Promise<void> {
    const { open } = this
    const { offsets, connector, committed } = this.parts
    if (open === null) return
    this.open = null
    const { all, present } = open.positions
    const topic = offsets.topic.topic
    const records = offsets.recordsOf(connector, all)
    const sending = open.transaction.sendAll(records.map((record) => ({ topic, ...record })))
    // The commit fails, too.
    sending.catch(() => undefined)
    this.hasFailed = true
    await open.commit()
    this.hasFailed = false
    const sent = await sending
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

  private async commitRegularly(): Promise<void> {
    const { signal } = this.closing
    while (!signal.aborted) {
      await pause(this.rules.intervalMs, { signal })
      if (!signal.aborted) await this.next(() => this.commit()).catch((error: unknown) => this.parts.fail(error))
    }
  }

  private next<T>(step: () => Promise<T>): Promise<T> {
    const result = this.last.then(step)
    this.last = result.catch(() => undefined)
    return result
  }
}

/** A transaction whose records arrive piece by piece. */
class StreamedTransaction {
  readonly positions = new Positions()
  readonly transaction: Transaction
  private readonly ended: Promise<void>
  private readonly end: PromiseWithResolvers<void>

  static async begin(producer: Producer, fail: (error: unknown) => void): Promise<StreamedTransaction> {
    const begun = Promise.withResolvers<Transaction>()
    const end = Promise.withResolvers<void>()
    const ended = producer.transaction((transaction) => {
      begun.resolve(transaction)
      return end.promise
    })
    ended.catch((error: unknown) => {
      begun.reject(error)
      if (!(error instanceof Aborted)) fail(error)
    })
    return new StreamedTransaction(await begun.promise, ended, end)
  }

  private constructor(transaction: Transaction, ended: Promise<void>, end: PromiseWithResolvers<void>) {
    this.transaction = transaction
    this.ended = ended
    this.end = end
  }

  async commit(): Promise<void> {
    this.end.resolve()
    await this.ended
  }

  /** A record could not be written, for example because the cluster has aborted the transaction. */
  fail(error: unknown): void {
    this.end.reject(error)
  }

  async abort(): Promise<void> {
    this.end.reject(new Aborted('the task stopped in the middle of a source transaction'))
    await this.ended.catch(() => undefined)
  }
}

class Aborted extends Error {
  override readonly name = 'Aborted'
}
