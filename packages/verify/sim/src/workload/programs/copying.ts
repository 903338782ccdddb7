import type { Client, ConsumedRecord, GroupConsumer, Producer, Transaction } from '@millrace/client'
import { COPIES_TOPIC, type Ledger, type LedgerTransaction, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { COPIER_GROUP, COPIER_ID } from '../transactions/copier.ts'
import { decodeValue } from '../values.ts'
import type { ClientProcess } from './client-process.ts'
import type { CopierPlan, ProcessStep } from './plan.ts'
import { ORDERLY, Program, recordFor } from './program.ts'

const TRANSACTION_MS = 10_000
const REQUEST_MS = 5_000
const CLOSE_MS = TRANSACTION_MS + REQUEST_MS + 30_000
const RETRY_MS = 500

/** Copies committed transfers to another topic exactly once, by committing its offsets in the same transactions. */
export class CopyingProgram extends Program<CopierPlan> {
  private consumer: GroupConsumer | null = null
  private copying: Promise<void> = Promise.resolve()
  private isClosing = false
  private count = 0

  protected get part(): GroupConsumer | null {
    return this.consumer
  }

  protected get closeMs(): number {
    return CLOSE_MS
  }

  protected begin(client: Client, process: ClientProcess): void {
    const { name, protocol } = this.plan
    this.isClosing = false
    const producer = client.producer({
      transactionalId: name,
      transactionTimeoutMs: TRANSACTION_MS,
      requestTimeoutMs: REQUEST_MS,
    })
    const consumer = client.consumer({
      group: COPIER_GROUP,
      topics: [TRANSFERS_TOPIC],
      protocol,
      sessionTimeoutMs: 6_000,
      rebalanceTimeoutMs: 15_000,
      commit: 'manual',
    })
    this.consumer = consumer
    this.copying = process
      .run(() => this.copy(consumer, producer))
      .then(
        () => undefined,
        (error: unknown) => this.onUnexpectedEnd(consumer, error),
      )
  }

  protected async ended(how: 'closed' | 'killed'): Promise<void> {
    if (how === 'closed') await this.within('the end of its copying', 1_000, this.copying)
    this.consumer = null
  }

  protected async step(step: ProcessStep): Promise<void> {
    this.running()
    if (step.do === 'close') this.isClosing = true
    await this.processStep(step)
  }

  protected async runUntilEnd(): Promise<void> {
    while (!this.isQuiet) {
      this.running()
      await this.pause(100)
    }
    this.isClosing = true
  }

  private copy(consumer: GroupConsumer, producer: Producer): Promise<void> {
    const ledger = this.deps.ledger as Ledger
    ledger.ids.add(COPIER_ID)
    let current: LedgerTransaction | null = null
    const run = producer.transaction.bind(producer)
    // Wrap `transaction` to observe the outcomes, which the consumer does not expose.
    producer.transaction = async (work, options) => {
      const transaction = ledger.begin(COPIER_ID, `${this.process?.name}:${this.count++}`, this.nowUs)
      current = transaction
      try {
        const result = await run(work, options)
        transaction.outcome = 'committed'
        return result
      } catch (error) {
        transaction.outcome = (error as { maybeCommitted?: boolean }).maybeCommitted === true ? 'unknown' : 'aborted'
        throw error
      }
    }
    return consumer.runInTransactions(producer, async (records, open) => {
      const transaction = current as unknown as LedgerTransaction
      // From here on, the outcome is unknown until EndTxn returns.
      transaction.outcome = 'unknown'
      await this.write(records, open, transaction)
    })
  }

  private async write(
    records: readonly ConsumedRecord[],
    open: Transaction,
    { writes }: LedgerTransaction,
  ): Promise<void> {
    const copies = records.map(({ partition, value }) => ({
      topic: COPIES_TOPIC,
      partition,
      value: decodeValue(value),
      offset: -1,
    }))
    writes.push(...copies)
    const sent = await open.sendAll(
      copies.map(({ value, ...topicPartition }) => recordFor({ name: value, padding: 0 }, topicPartition)),
    )
    copies.forEach((copy, at) => (copy.offset = sent[at]?.offset ?? -1))
  }

  /**
   * Closes the process after its consumer has stopped unexpectedly. A restart is needed because, after some errors,
   * only a new process can find out what was committed.
   */
  private onUnexpectedEnd(consumer: GroupConsumer, error: unknown): void {
    this.trace(`copying has ended: ${String(error)}`)
    if (this.isClosing || this.consumer !== consumer) return
    this.isClosing = true
    void this.pause(RETRY_MS).then(async () => {
      if (this.consumer === consumer) await this.close(ORDERLY)
    })
  }
}
