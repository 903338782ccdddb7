import type { ConsumedRecord } from '@millrace/client'
import type { LeaderEpochs } from '@millrace/client/internal'
import type { FailureMode } from '../connector.ts'
import type { Data, Header, SinkRecord, TopicPartition } from '../record.ts'
import { transformed } from '../transforms/chain.ts'
import type { ConversionDeps } from './conversion-deps.ts'
import type { DeadLetters } from './dead-letters.ts'
import { runStage } from './error-handling.ts'

export interface SinkConversionDeps extends ConversionDeps {
  readonly deadLetters: DeadLetters
}

/** The partition that records were read from. */
export interface ReadPartition {
  readonly source: TopicPartition
  readonly epochs?: LeaderEpochs | undefined
}

/** Turns consumed records into sink records, by applying the converters and then the transformations. */
export class SinkConversion {
  private readonly deps: SinkConversionDeps
  /** The original consumed records, for writing to the dead letter queue. */
  private readonly originals = new WeakMap<SinkRecord, ConsumedRecord>()

  constructor(deps: SinkConversionDeps) {
    this.deps = deps
  }

  /** Converts a record. Returns null if a transformation drops it, or if it is skipped after an error. */
  convert(record: ConsumedRecord, from: ReadPartition): SinkRecord | null | Promise<SinkRecord | null> {
    try {
      const converted = this.attempt(record, from)
      if (!(converted instanceof Promise)) return this.remember(converted, record)
      return converted.then(
        (result) => this.remember(result, record),
        (error: unknown) => this.handleFailure(record, from, error),
      )
    } catch (error) {
      return this.handleFailure(record, from, error)
    }
  }

  /**
   * Handles a record that the connector cannot store, by skipping it or writing it to the dead letter queue. Rejects if
   * neither is allowed.
   */
  async reject(record: SinkRecord, error: Error, mode?: FailureMode | null): Promise<void> {
    const { source, offset } = record
    this.deps.errors.skipOrThrow(error, { where: { ...source, offset }, record, mode })
    const original = this.originals.get(record)
    if (original !== undefined && this.deps.errors.toleratesAll) await this.deps.deadLetters.writeTaken(original, error)
  }

  private remember(record: SinkRecord | null, original: ConsumedRecord): SinkRecord | null {
    if (record !== null && this.deps.deadLetters.isEnabled) this.originals.set(record, original)
    return record
  }

  private async handleFailure(record: ConsumedRecord, from: ReadPartition, first: unknown): Promise<SinkRecord | null> {
    const { errors, deadLetters } = this.deps
    try {
      return this.remember(await errors.retry(() => this.attempt(record, from), first), record)
    } catch (error) {
      errors.skipOrThrow(error, { where: { ...from.source, offset: record.offset }, record })
      await deadLetters.write(record, error)
      return null
    }
  }

  private attempt(record: ConsumedRecord, from: ReadPartition): SinkRecord | null | Promise<SinkRecord | null> {
    const { key, value, header } = this.deps.converters
    const { topic } = record
    const parts = [
      runStage('KEY_CONVERTER', 'key.converter', () => key.decode(topic, record.key, record.headers)),
      runStage('VALUE_CONVERTER', 'value.converter', () => value.decode(topic, record.value, record.headers)),
      ...record.headers.map((entry) =>
        runStage('HEADER_CONVERTER', 'header.converter', () => header.decode(topic, entry.value)),
      ),
    ]
    if (parts.some((part) => part instanceof Promise))
      return Promise.all(parts.map(async (part) => part)).then((all) => this.transform(record, from, all))
    return this.transform(record, from, parts as Data[])
  }

  private transform(record: ConsumedRecord, from: ReadPartition, parts: readonly Data[]): SinkRecord | null {
    const [key, value, ...headers] = parts as readonly [Data, Data, ...Data[]]
    const { topic, partition, offset, timestamp } = record
    const named = record.headers.map((header, at): Header => ({
      key: header.key,
      ...(headers[at] as Data),
      // Copy the bytes, so that they do not keep the large fetch buffer in memory.
      ...(header.value !== null && { raw: Buffer.from(header.value) }),
    }))
    const epoch = from.epochs?.before(offset + 1) ?? -1
    const whole: SinkRecord = {
      topic,
      partition,
      offset,
      timestamp,
      key,
      value,
      headers: named,
      source: from.source,
      leaderEpoch: epoch < 0 ? undefined : epoch,
      reusesOffset: from.epochs?.isReused(offset, epoch),
    }
    return runStage('TRANSFORMATION', 'transforms', () => transformed(this.deps.transforms, whole))
  }
}
