import { type Client, type ConsumedRecord, type GroupConsumer, text } from '@millrace/client'
import { BACKLOG, type KeepUpPlan, SMALL_BUFFERS } from './plan.ts'

export const TOPICS = { live: 'orders', backlog: 'imports', output: 'invoices' } as const
/**
 * The keys of records that have no deadline. In contrast, live records have a numeric key, and their index as the
 * value.
 */
export const SPECIAL_KEYS = { first: 'first', retried: 'retried', slow: 'slow', backlog: 'backlog' } as const

const SLOW_CALL_MS = 2_000
const RETRY = { attempts: Infinity, delayMs: 500, maxDelayMs: 2_000 }

export type TextRecord = ConsumedRecord<string | null, string | null>

export interface ServiceDeps {
  readonly client: Client
  /** Waits for exactly `ms`. The process's own timers fire late, which would inflate the cost of a handler. */
  readonly spend: (ms: number) => Promise<void>
  readonly onHandled: (record: TextRecord) => void
}

/** A program that consumes in the planned mode, with a handler that does nothing but wait. */
export class Service {
  private readonly plan: KeepUpPlan
  private readonly deps: ServiceDeps
  private consumer: GroupConsumer<string | null, string | null> | null = null
  private outage: Promise<void> | null = null

  constructor(plan: KeepUpPlan, deps: ServiceDeps) {
    this.plan = plan
    this.deps = deps
  }

  /** Consumes until the client is closed. */
  async run(): Promise<void> {
    const { mode, situation, protocol } = this.plan
    const { client } = this.deps
    const topics = situation === 'a backlog' ? [TOPICS.backlog, TOPICS.live] : [TOPICS.live]
    const options = { group: 'service', topics, key: text, value: text }
    const concurrency = this.plan.concurrency + (situation === 'a slow partition' ? 1 : 0)
    if (mode === 'queue')
      return await client.queue(options).run({ concurrency, retry: RETRY }, (record) => this.handle([record]))
    this.consumer = client.consumer({
      ...options,
      ...((situation === 'a backlog' || situation === 'a slow partition') && SMALL_BUFFERS),
      protocol,
      commit: mode === 'batches() and commit()' ? 'manual' : 'handled',
    })
    await this.consume(this.consumer, concurrency)
  }

  /** Stops handling live records for the plan's `pauseMs`. */
  async pause(): Promise<void> {
    const { pausedBy, pauseMs, partitions } = this.plan
    const ended = this.deps.spend(pauseMs)
    if (pausedBy === 'handlers') return await (this.outage = ended)
    const live = Array.from({ length: partitions }, (_, partition) => ({ topic: TOPICS.live, partition }))
    for (const topicPartition of live) this.consumer?.pause(topicPartition)
    await ended
    for (const topicPartition of live) this.consumer?.resume(topicPartition)
  }

  private async consume(consumer: NonNullable<Service['consumer']>, concurrency: number): Promise<void> {
    const { mode } = this.plan
    switch (mode) {
      case 'for await':
        for await (const record of consumer) await this.handle([record])
        return
      case 'run':
      case 'run by key': {
        const orderBy = mode === 'run' ? 'partition' : 'key'
        return await consumer.run({ concurrency, orderBy, retry: RETRY }, (record) => this.handle([record]))
      }
      case 'runBatches':
        return await consumer.runBatches({ concurrency }, ({ records }) => this.handle(records))
      case 'runBatches by record':
        return await consumer.runBatches({ concurrency, mark: 'manual' }, async (batch) => {
          for (const record of batch.records) {
            await batch.yieldIfNeeded()
            if (batch.interruption !== null) return
            await this.handle([record])
            batch.markHandled(record.offset)
          }
        })
      case 'runInTransactions': {
        const producer = this.deps.client.producer({ transactionalId: 'service' })
        return await consumer.runInTransactions(producer, async (records, transaction) => {
          await this.handle(records)
          await transaction.sendAll(records.map(() => ({ topic: TOPICS.output, value: 'invoice' })))
        })
      }
      default:
        for await (const records of consumer.batches()) {
          await this.handle(records)
          if (mode === 'batches() and commit()') await consumer.commit()
        }
    }
  }

  private async handle(records: readonly TextRecord[]): Promise<void> {
    const key = records[0]?.key
    if (key === SPECIAL_KEYS.retried) throw new Error('the account is locked')
    const callMs = key === SPECIAL_KEYS.slow ? SLOW_CALL_MS : this.plan.callMs
    const recordMs = key === SPECIAL_KEYS.backlog ? BACKLOG.recordMs : this.plan.recordMs
    await this.outage
    await this.deps.spend(callMs + records.length * recordMs)
    for (const record of records) this.deps.onHandled(record)
  }
}
