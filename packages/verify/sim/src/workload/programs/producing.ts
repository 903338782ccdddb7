import type { Client, Data, Format, Producer, SendError, SentRecord } from '@millrace/client'
import { SendAllError } from '@millrace/client'
import type { Operation, TopicPartition } from '@millrace/history-checker'
import { getEventListeners } from 'node:events'
import type { NewValue } from '../produce-batch.ts'
import type { ClientProcess } from './client-process.ts'
import type { ProducerPlan, ProducerStep } from './plan.ts'
import { Program, recordFor } from './program.ts'

/** The extra time, beyond `requestTimeoutMs`, within which a request must complete. */
const ANSWER_MS = 5_000
const STEADY_MS = 400
/**
 * An upper bound on the duplicates of a non-idempotent batch. It exceeds the number of retries that fit in the delivery
 * timeout.
 */
const MAX_COPIES = 100_000
/** The per-record overhead that counts toward `bufferBytes`. */
const RECORD_BYTES = 300

/** Writes records with the real client, and records the result of each. */
export class ProducingProgram extends Program<ProducerPlan> {
  private producer: Producer | null = null
  /** The pending operations, each with the size of its values in bytes. */
  private readonly open = new Map<Operation, number>()
  private openBytes = 0
  /** The maximum number of bytes that the producer may buffer. */
  private maxBytes = 0
  private sending: Promise<unknown>[] = []
  private count = 0

  protected get part(): Producer | null {
    return this.producer
  }

  /** The time within which every send must settle, whatever the brokers do. */
  protected get closeMs(): number {
    const { deliveryTimeoutMs, requestTimeoutMs } = this.plan.options
    return deliveryTimeoutMs + requestTimeoutMs + ANSWER_MS + 1_000
  }

  protected begin(client: Client, process: ClientProcess): void {
    const { options, loadsFormat } = this.plan
    this.maxBytes = options.bufferBytes
    this.producer = client.producer(loadsFormat ? { ...options, value: this.format(process) } : options)
  }

  /** Returns a format that passes bytes through unchanged, after a simulated loading step. */
  private format(process: ClientProcess): Format<Data> {
    return {
      encode: (value) => Buffer.from(value),
      decode: (bytes) => bytes,
      prepareEncode: () => (this.draw.chance(10) ? process.sleep(this.draw.pick([1, 50, 500])) : undefined),
    }
  }

  protected async ended(how: 'closed' | 'killed'): Promise<void> {
    if (how === 'closed') await Promise.all(this.sending)
    for (const operation of this.open.keys()) this.end(operation, 'info')
    this.sending = []
    this.producer = null
  }

  protected async step(step: ProducerStep): Promise<void> {
    if (step.do === 'send') return this.send(step)
    if (step.do !== 'flush') return this.processStep(step)
    const { producer } = this
    if (producer !== null)
      void this.within(
        'flush',
        this.closeMs,
        this.running().run(() => producer.flush()),
      )
  }

  /**
   * Produces until the run ends. Once the cluster has recovered, the existing producer must be able to write to every
   * partition.
   */
  protected async runUntilEnd(): Promise<void> {
    while (!this.isQuiet) {
      await this.pause(this.draw.around(STEADY_MS))
      await this.send({ records: 1, bytes: 10, together: false, abortMs: null })
    }
    const process = this.running()
    const { deliveryTimeoutMs } = this.plan.options
    const last = this.partitions().map((topicPartition) => this.sendOne(topicPartition, 1, null))
    for (const operation of await Promise.race([Promise.all(last), this.pause(this.closeMs).then(() => [])]))
      if (operation.outcome !== 'ok')
        this.fail(
          'stuck-producer',
          `${process.name} cannot write to ${operation.topic}-${operation.partition} within ${deliveryTimeoutMs} ms although the cluster works`,
        )
  }

  private partitions(): readonly TopicPartition[] {
    const { topics } = this.deps
    return topics.flatMap(({ name: topic, partitions }) =>
      Array.from({ length: partitions }, (_, partition) => ({ topic, partition })),
    )
  }

  private async send(step: Omit<Extract<ProducerStep, { do: 'send' }>, 'do' | 'waitMs'>): Promise<void> {
    const process = this.running()
    const producer = this.producer as Producer
    const { bufferBytes } = this.plan.options
    this.checkMemory(producer)
    // Respect backpressure. The producer's memory is bounded only if the program waits here.
    if (!producer.writable)
      await this.untilKilled(
        this.within(
          'drained',
          this.closeMs,
          process.run(() => producer.drained()),
        ),
      )
    if (this.producer !== producer) return
    const aborting = step.abortMs === null ? null : new AbortController()
    if (step.together)
      void this.sendOne(this.draw.pick(this.partitions()), step.records, aborting?.signal ?? null, step.bytes)
    else
      for (let left = step.records; left > 0; left--)
        void this.sendOne(this.draw.pick(this.partitions()), 1, aborting?.signal ?? null, step.bytes)
    this.maxBytes = bufferBytes + step.records * (step.bytes + RECORD_BYTES)
    // Let the queued sends run, so that the next check of the buffer includes their records.
    await this.untilKilled(process.run(async () => undefined))
    if (aborting === null) return
    const { sending } = this
    await this.pause(step.abortMs ?? 0)
    if (process.incarnation.over) return
    await process.run(async () => aborting.abort())
    void Promise.all(sending).then(() => {
      const { length } = getEventListeners(aborting.signal, 'abort')
      if (length > 0)
        this.fail('left-open', `${process.name} has ${length} listeners on the signal of a send that has ended`)
    })
  }

  /** Checks that the buffer exceeds its limit by no more than one burst of sends. */
  private checkMemory({ stats }: Producer): void {
    const bytes = Math.max(stats.bufferedBytes, this.openBytes)
    if (bytes > this.maxBytes)
      this.fail(
        'too-much-memory',
        `${this.process?.name} holds ${stats.bufferedBytes} bytes for values of ${this.openBytes}, at most ${this.maxBytes} are allowed`,
      )
  }

  /** Sends values to a partition. Never rejects. */
  // oxlint-disable-next-line max-params -- what is sent, and where.
  private sendOne(
    topicPartition: TopicPartition,
    count: number,
    signal: AbortSignal | null,
    bytes = 1,
  ): Promise<Operation> {
    const process = this.running()
    const producer = this.producer as Producer
    const values = Array.from({ length: count }, (): NewValue => {
      return {
        name: `${process.name}:${this.count++}`,
        padding: this.draw.chance(50) ? 0 : this.draw.between(1, bytes),
      }
    })
    const { acks, idempotent } = this.plan.options
    const operation: Operation = {
      client: process.name,
      kind: 'send',
      invokedUs: this.nowUs,
      endedUs: Number.POSITIVE_INFINITY,
      outcome: 'info',
      ...topicPartition,
      values: values.map(({ name }) => ({ value: name, offset: -1 })),
      acks: acks === 'all' ? -1 : acks,
      copies: idempotent ? 1 : MAX_COPIES,
    }
    this.deps.begun(operation)
    const records = values.map((value) => recordFor(value, topicPartition))
    // Count only single-record sends. With `sendAll`, some records may leave the buffer before the call settles.
    const size = count === 1 ? (records[0]?.value?.length ?? 0) : 0
    this.open.set(operation, size)
    this.openBytes += size
    const options = signal === null ? undefined : { signal }
    const sent = process.run(() => {
      const sending =
        count === 1 && records[0] !== undefined
          ? producer.send(records[0], options).then((result) => [result])
          : producer.sendAll(records, options)
      // Overwrite the values, like a program that reuses its buffers. Skip this if the value format may have to load a
      // schema first, because the values may then not be encoded yet.
      if (!this.plan.loadsFormat) for (const { value } of records) (value as Uint8Array).fill(0)
      return sending
    })
    const ended = this.within(`a send to ${topicPartition.topic}-${topicPartition.partition}`, this.closeMs, sent).then(
      (all) => this.acknowledged(operation, all),
      (error: unknown) => this.failed(operation, error),
    )
    this.sending.push(ended)
    return ended
  }

  private acknowledged(operation: Operation, sent: readonly SentRecord[]): Operation {
    operation.values.forEach((value, at) => (value.offset = sent[at]?.offset ?? -1))
    // Treat the outcome as unknown (`info`) if offsets are missing. That can happen when a broker acknowledges a
    // duplicate batch.
    return this.end(
      operation,
      operation.acks === 0 || operation.values.every(({ offset }) => offset >= 0) ? 'ok' : 'info',
    )
  }

  /** Records a rejected send. It counts as failed only if the client is certain that no record was written. */
  private failed(operation: Operation, error: unknown): Operation {
    const errors = error instanceof SendAllError ? error.outcomes : [error]
    const isRefused = errors.every((cause) => (cause as Partial<SendError>).maybeWritten === false)
    this.trace(`${operation.values[0]?.value} ${isRefused ? 'was not written' : 'may be written'}: ${String(error)}`)
    return this.end(operation, isRefused ? 'fail' : 'info')
  }

  private end(operation: Operation, outcome: Operation['outcome']): Operation {
    this.openBytes -= this.open.get(operation) ?? 0
    this.open.delete(operation)
    operation.outcome = outcome
    operation.endedUs = this.nowUs
    this.deps.ended(operation)
    return operation
  }

  /** Waits until the promise settles or the process is killed, since a killed process's promises never settle. */
  private untilKilled(promise: Promise<unknown>): Promise<unknown> {
    const { incarnation } = this.running()
    return Promise.race([promise, new Promise<void>((resolve) => incarnation.atEnd(() => resolve()))])
  }
}
