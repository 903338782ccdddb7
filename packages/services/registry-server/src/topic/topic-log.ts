import { isRetriable, type Logger, MillraceError, namedCommand } from '@millrace/base'
import { AbortError, type Client } from '@millrace/client'
import { type ClientClock, type ClientTimer, PROCESS_CLOCK } from '@millrace/client/internal'
import type { Decision, OpenRegistryLog, Preview, RegistryLog } from './registry-log.ts'
import { SchemasTopic } from './schemas-topic.ts'
import { type ReaderListener, TopicReader } from './topic-reader.ts'
import { TopicWriter } from './topic-writer.ts'

export interface TopicLogOptions {
  /** The client to use. Closing the log does not close it. */
  readonly client: Client
  /** The topic that stores the schemas. Default `_schemas`. */
  readonly topic?: string
  /** Instances with the same topic must have the same group. Default `schema-registry`, as in Confluent's registry. */
  readonly group?: string
  /** How long `current` and `write` wait without a new record before they fail. Default 10 s. */
  readonly timeoutMs?: number
  /** How long opening the log waits for the cluster. Default: `timeoutMs`. */
  readonly openTimeoutMs?: number
  readonly log?: Logger
  /** The source of timers. Default: the process clock. */
  readonly clock?: ClientClock
}

const DEFAULT_TOPIC = '_schemas'
/**
 * A call waits at most `MAX_WAITS * timeoutMs` in total, even if new records keep arriving. Registry clients wait for
 * up to a minute.
 */
const MAX_WAITS = 5

/** Stores a registry's log in a Kafka topic. */
export function topicLog(options: TopicLogOptions): OpenRegistryLog {
  return async (...listener) => {
    const [apply, broken, restarted = () => refuseOther(options.topic), preview = () => null, opened = () => {}] =
      listener
    const log = new TopicLog(options, { apply, broken, restarted, opened }, preview)
    await log.open()
    return log
  }
}

/** Returns the transactional ID that all instances of a group share, so that they fence each other. */
export function registryTransactionalId(group: string): string {
  return `schema-registry-${group}`
}

class TopicLog implements RegistryLog {
  private readonly topic: string
  private readonly timeoutMs: number
  private readonly openTimeoutMs: number
  private readonly clock: ClientClock
  private readonly schemasTopic: SchemasTopic
  private readonly reader: TopicReader
  private readonly writer: TopicWriter
  private readonly closing = new AbortController()

  constructor(options: TopicLogOptions, listener: ReaderListener, preview: Preview) {
    const { client, topic = DEFAULT_TOPIC, group = 'schema-registry', timeoutMs = 10_000, log = null } = options
    const { clock = PROCESS_CLOCK } = options
    const transactionalId = registryTransactionalId(group)
    this.topic = topic
    this.timeoutMs = timeoutMs
    this.openTimeoutMs = options.openTimeoutMs ?? timeoutMs
    this.clock = clock
    this.schemasTopic = new SchemasTopic(topic, { admin: client.admin, transactionalId })
    this.reader = new TopicReader({
      client,
      clock,
      log,
      topic: this.schemasTopic,
      listener: {
        opened: listener.opened,
        apply: (record) => {
          this.writer.applied(record.offset)
          listener.apply(record)
        },
        broken: (offset, reason, key) => {
          this.writer.applied(offset)
          listener.broken(offset, reason, key)
        },
        restarted: (cause) => {
          listener.restarted(cause)
          if (cause === 'replaced') this.writer.restarted()
        },
      },
    })
    const { reader } = this
    this.writer = new TopicWriter({
      client,
      clock,
      reader,
      preview,
      topic,
      transactionalId,
      transactionTimeoutMs: timeoutMs,
    })
  }

  /**
   * Resolves once the topic has been read. If the cluster does not respond in time, this resolves anyway, and reading
   * is retried in the background. Rejects if the topic is unusable.
   */
  async open(): Promise<void> {
    try {
      await this.withTimeout(async (signal) => {
        await this.reader.start(signal)
        await this.reader.readToEnd(signal)
      }, this.openTimeoutMs)
    } catch (error) {
      if (isRetriable(error)) return
      await this.close()
      throw error
    }
  }

  current(): Promise<void> {
    return this.withTimeout((signal) => this.reader.readToEnd(signal))
  }

  isMirrored(): Promise<boolean> {
    return this.withTimeout((signal) => this.schemasTopic.isMirrored({ signal }))
  }

  write<T>(decide: () => Decision<T>): Promise<T> {
    return this.withTimeout(async (signal) => {
      // Check first whether the request changes anything, since most clients register schemas that already exist.
      // Starting a transaction unnecessarily would fence the other instances' transactions.
      await this.reader.readToEnd(signal)
      const { records, answer } = decide()
      return records.length === 0 ? answer : this.writer.write(decide, signal)
    })
  }

  async close(): Promise<void> {
    this.closing.abort(new MillraceError('REQUEST_REFUSED', 'The schema registry was stopped.'))
    this.writer.close()
    await this.reader.close()
  }

  private async withTimeout<T>(work: (signal: AbortSignal) => Promise<T>, timeoutMs = this.timeoutMs): Promise<T> {
    const late = new AbortController()
    const wait = (waits: number): ClientTimer => {
      const { position } = this.reader
      return this.clock.after(timeoutMs, () => {
        if (waits < MAX_WAITS && this.reader.position !== position) timer = wait(waits + 1)
        else late.abort(this.timedOut(waits * timeoutMs))
      })
    }
    let timer = wait(1)
    const signal = AbortSignal.any([late.signal, this.closing.signal])
    try {
      return await work(signal)
    } catch (error) {
      throw error instanceof AbortError ? signal.reason : error
    } finally {
      timer.cancel()
    }
  }

  private timedOut(afterMs: number): MillraceError {
    const failure = this.reader.failure ?? this.writer.failure
    const why = failure === null ? 'it did not respond' : failure.message
    const what = `The schema registry could not use its topic ${this.topic} within ${afterMs} ms: ${why}.`
    const fix = `Check that the brokers are running and that the topic has a leader: ${namedCommand('topic describe', this.topic)}. If it was deleted, restore it, or restart the registry, which then starts with an empty one.`
    return new MillraceError('TIMED_OUT', what, { retriable: true, fix, ...(failure !== null && { cause: failure }) })
  }
}

function refuseOther(topic = DEFAULT_TOPIC): never {
  throw new MillraceError(
    'STORE_DAMAGED',
    `The topic ${topic} of the schema registry was deleted and recreated, or has lost records.`,
    { fix: 'Restart the registry, which then reads the topic as it is now.' },
  )
}
