import { assert } from '@millrace/base'
import { KafkaError, type Producer, type ProducerRecord, SendAllError } from '@millrace/client'
import { pause } from '../pause.ts'
import type { SourcePosition, SourceRecord, SourceRemoval } from '../record.ts'
import { mapKey } from '../settings/map-key.ts'
import type { OffsetStore } from '../state/offset-store.ts'
import type { ErrorHandling } from './error-handling.ts'
import type { MemoryBudget } from './memory-budget.ts'
import { isRejection } from './record-faults.ts'
import { repeat, serialQueue } from './scheduling.ts'
import type { SourceConversion } from './source-conversion.ts'
import { estimateSize } from './source-conversion.ts'
import { type Delivery, isRecord, type SourceItem } from './source-loop.ts'

export interface DeliveryDeps {
  readonly connector: string
  readonly producer: Producer
  /** The producer that writes offsets when transactions are not used. */
  readonly offsetProducer: Producer
  readonly conversion: SourceConversion
  readonly errors: ErrorHandling
  readonly offsets: OffsetStore
  readonly budget: MemoryBudget
  /** Aborted when the task must stop. */
  readonly signal: AbortSignal
  /** Returns false if another worker may own the task, for example after a process pause. */
  readonly mayWrite: () => boolean
  /** Prepares the topic of a converted record, if it is not ready for it. */
  readonly topic: (record: ProducerRecord, source: SourceRecord) => Promise<void> | undefined
  /** Called with the number of records that were written to their topics. */
  readonly written: (records: number) => void
  /** Notifies the task that its records are committed. */
  readonly committed: (positions: readonly SourcePosition[]) => Promise<void> | void
  /**
   * Fails the task, even if it is waiting for its source. With at-least-once delivery, this also stops the producer
   * from sending any further record.
   */
  readonly fail: (error: unknown) => void
  readonly flushIntervalMs: number
  readonly flushTimeoutMs: number
}

/** Collects the last position of each source partition. */
export class Positions {
  private readonly last = new Map<string, SourcePosition | SourceRemoval>()

  get all(): readonly (SourcePosition | SourceRemoval)[] {
    return [...this.last.values()]
  }

  /** The positions of source partitions that still exist. */
  get present(): readonly SourcePosition[] {
    return this.all.filter((position) => position.sourceOffset !== null)
  }

  add({ sourcePartition, sourceOffset }: SourcePosition | SourceRemoval): void {
    this.last.set(mapKey(sourcePartition), { sourcePartition, sourceOffset })
  }

  addAll(positions: readonly (SourcePosition | SourceRemoval)[]): void {
    for (const position of positions) this.add(position)
  }
}

/** Records that were sent together, and the positions after them. */
interface SentBatch {
  readonly positions: Positions
  isWritten: boolean
}

/**
 * Writes records at least once. Offsets are committed after their records are written, and then the source is notified.
 * Polling continues while records are in flight.
 */
export class AtLeastOnceDelivery implements Delivery {
  private readonly deps: DeliveryDeps
  /** The sent batches, in source order. A batch's offsets are committed only once all earlier batches are written. */
  private readonly sent: SentBatch[] = []
  private readonly closeController = new AbortController()
  private readonly commitLoop: Promise<void>
  private readonly enqueue = serialQueue()
  private failure: { readonly error: unknown } | null = null
  private readonly sending = new Set<Promise<void>>()
  private hasCommitted = false

  constructor(deps: DeliveryDeps) {
    this.deps = deps
    this.commitLoop = repeat(deps.flushIntervalMs, this.closeController.signal, () => this.commit().catch(deps.fail))
  }

  async deliver(items: readonly SourceItem[]): Promise<void> {
    for await (const part of convertInBatches(items, this.deps)) {
      if (this.failure !== null) throw this.failure.error
      await waitForCapacity(part.bytes, this.deps)
      this.send(part)
    }
  }

  /** Resolves when all records that were delivered are written. */
  async flush(): Promise<void> {
    await Promise.all(this.sending)
    if (this.failure !== null) throw this.failure.error
  }

  async finish(): Promise<void> {
    this.closeController.abort()
    await this.commitLoop
    const written = new AbortController()
    void Promise.all(this.sending).then(() => written.abort())
    await pause(this.deps.flushTimeoutMs, { signal: written.signal, ref: false })
    // Keep a late write from triggering `commitFirst`. Nothing may be committed after the commit below, because the
    // next task may be running by then.
    this.hasCommitted = true
    await this.commit()
    if (this.failure !== null) throw this.failure.error
  }

  private send(batch: ConvertedBatch): void {
    const sent = this.write(batch).finally(() => {
      this.deps.budget.release(batch.bytes)
      this.sending.delete(sent)
    })
    this.sending.add(sent)
  }

  /** Sends a batch and records the outcome. Never rejects. */
  private async write({ records, positions, steps }: ConvertedBatch): Promise<void> {
    const part: SentBatch = { positions, isWritten: false }
    this.sent.push(part)
    let written = records.length
    let firstFailed = Infinity
    const onFailure = (error: Error, index: number): void => {
      written--
      if (!this.skipOrFail(records[index], error)) firstFailed = Math.min(firstFailed, index)
    }
    try {
      await this.deps.producer.sendAll(records, { onFailure })
    } catch (error) {
      if (!(error instanceof SendAllError)) return this.fail(error)
    }
    this.deps.written(written)
    part.isWritten = firstFailed === Infinity
    if (part.isWritten) return this.commitFirst()
    // Commit the positions up to the failed record, so that a restart does not repeat the records before it.
    const before = new Positions()
    before.addAll(steps.filter(({ recordCount }) => recordCount <= firstFailed))
    if (before.all.length > 0) this.sent.splice(this.sent.indexOf(part), 0, { positions: before, isWritten: true })
  }

  /**
   * Skips a failed record and returns true, if the settings allow that. Otherwise fails the task at once, before the
   * producer sends any later record. If later records reached the topic first, the failed record would be out of order
   * when the next task writes it, and sinks would discard it as a duplicate.
   */
  private skipOrFail(record: ProducerRecord | undefined, error: Error): boolean {
    try {
      if (this.failure !== null || !isRejection(error)) throw error
      this.deps.errors.skipOrThrow(error, { where: { topic: record?.topic }, record })
      return true
    } catch {
      this.fail(error)
      return false
    }
  }

  private fail(error: unknown): void {
    this.failure ??= { error }
    this.deps.fail(this.failure.error)
  }

  /**
   * Runs the task's first offset commit without waiting for the commit interval. The source then knows where it
   * started, even after an early crash.
   */
  private commitFirst(): void {
    if (this.hasCommitted) return
    this.hasCommitted = true
    this.commit().catch((error: unknown) => this.deps.fail(error))
  }

  private commit(): Promise<void> {
    return this.enqueue(() => this.commitWritten())
  }

  private async commitWritten(): Promise<void> {
    const { offsets, connector, committed, mayWrite, offsetProducer } = this.deps
    const open = this.sent.findIndex(({ isWritten }) => !isWritten)
    const written = this.sent.slice(0, open < 0 ? undefined : open)
    // A task that may have been reassigned to another worker must not commit offsets.
    if (written.length === 0 || !mayWrite()) return
    const positions = new Positions()
    for (const part of written) positions.addAll(part.positions.all)
    await offsets.topic.write(offsets.toRecords(connector, positions.all), offsetProducer)
    assert(this.sent[written.length - 1] === written.at(-1), 'only the batches of an offset commit leave the queue')
    this.sent.splice(0, written.length)
    await committed(positions.present)
  }
}

/**
 * The size of the batches in which records are converted and sent. It is small because a record with its schema can be
 * forty times larger than its source row.
 */
const BATCH_BYTES = 256 << 10

export interface ConvertedBatch {
  readonly records: readonly ProducerRecord[]
  readonly bytes: number
  /** The source positions after this batch, including those of dropped records. */
  readonly positions: Positions
  readonly steps: readonly Step[]
}

/** A position within a batch, which may be committed when the first `recordCount` records are written. */
type Step = (SourcePosition | SourceRemoval) & { readonly recordCount: number }

/**
 * Converts the result of `poll` in batches. If a record fails, the records before it are still yielded, so that the
 * next task starts at the failed record.
 */
export async function* convertInBatches(
  items: readonly SourceItem[],
  { conversion, topic, errors }: Pick<DeliveryDeps, 'conversion' | 'topic' | 'errors'>,
): AsyncGenerator<ConvertedBatch, void> {
  const begin = () => ({ records: [] as ProducerRecord[], bytes: 0, positions: new Positions(), steps: [] as Step[] })
  let part = begin()
  let failure: { readonly error: unknown } | null = null
  for (const item of items) {
    try {
      const made = isRecord(item) ? conversion.convert(item) : null
      const record = made instanceof Promise ? await made : made
      const preparing = record === null ? undefined : topic(record, item as SourceRecord)
      if (record !== null && (preparing === undefined || (await isPrepared(preparing, record, errors)))) {
        part.records.push(record)
        part.bytes += estimateSize(record)
      }
    } catch (error) {
      failure = { error }
      break
    }
    const { sourcePartition, sourceOffset } = item
    part.positions.add(item)
    part.steps.push({ sourcePartition, sourceOffset, recordCount: part.records.length })
    if (part.bytes < BATCH_BYTES) continue
    yield part
    part = begin()
  }
  if (part.positions.all.length > 0) yield part
  if (failure !== null) throw failure.error
}

/** Waits until both the producer's buffer and the worker's memory budget have room, or the task stops. */
export async function waitForCapacity(
  bytes: number,
  { producer, budget, signal }: Pick<DeliveryDeps, 'producer' | 'budget' | 'signal'>,
): Promise<void> {
  if (!producer.writable && !signal.aborted) {
    const { promise, resolve } = Promise.withResolvers<void>()
    const ended = (): void => resolve()
    signal.addEventListener('abort', ended, { once: true })
    void producer.drained().then(resolve)
    await promise
    signal.removeEventListener('abort', ended)
  }
  await budget.acquire(bytes, signal)
}

/**
 * Waits for a record's topic to be ready. Returns false if the record is skipped because the topic can never be
 * created, for example after a name collision.
 */
async function isPrepared(preparing: Promise<void>, record: ProducerRecord, errors: ErrorHandling): Promise<boolean> {
  try {
    await preparing
    return true
  } catch (error) {
    if (!(error instanceof KafkaError && isRejection(error))) throw error
    errors.skipOrThrow(error, { where: { topic: record.topic }, record })
    return false
  }
}
