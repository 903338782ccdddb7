import {
  ClosedError,
  type FailedAttempt,
  type Health,
  type Producer as NativeProducer,
  type ProducerOptions,
} from '@millrace/client'
import { withNativeError } from '../error-mapping.ts'
import { KafkaJSError, KafkaJSNonRetriableError } from '../errors.ts'
import { commonEvents } from '../events.ts'
import { numberOption } from '../retry.ts'
import { type KafkaContext, Session } from '../session.ts'
import { checkMessages, toSendOptions } from './messages.ts'
import { producerOptions } from './options.ts'
import { Partitioners } from './partitioners.ts'
import { Router, type RouterOptions, type Send } from './router.ts'
import { TransactionHandle } from './transaction.ts'
import type {
  Producer,
  ProducerConfig,
  RecordMetadata,
  Sender,
  SendSettings,
  TopicMessages,
  Transaction,
} from './types.ts'
import { Writer } from './writer.ts'

/**
 * How long `disconnect` waits for pending sends before failing them. A limit is needed because sends can be configured
 * to retry forever.
 */
const DISCONNECT_TIMEOUT_MS = 30_000

/**
 * Creates a producer. Its methods neither use `this` nor call each other, because tracing libraries replace the methods
 * with their own wrappers.
 */
export function createProducer(context: KafkaContext, config: ProducerConfig = {}): Producer {
  const session = new Session(context, { role: 'producer', retry: config.retry, metadataMaxAge: config.metadataMaxAge })
  const adapter = new ProducerAdapter(context, session, config)
  return {
    ...adapter.sender(),
    connect: () => adapter.connect(),
    disconnect: () => adapter.disconnect(),
    transaction: () => adapter.transaction(),
    isIdempotent: () => config.idempotent ?? false,
    events: commonEvents('producer'),
    on: session.emitter.on,
    logger: () => session.logger,
    health: () => adapter.health(),
    native: () => session.client,
  }
}

/** The state of a connected producer, created on first use after `connect` and dropped by `disconnect`. */
interface Connected {
  readonly router: Router
  readonly options: ProducerOptions
  readonly main: Writer
  /** Takes the sends with `acks` 0 or 1 if `main` is idempotent. It is created for the first such send. */
  plain?: Writer
  /** The topics whose latest send went to `plain`. */
  readonly plainTopics: Set<string>
  /**
   * The native transactional producer. It is not created until the first transaction, because it fences other producers
   * with the same transactional ID.
   */
  transactional?: NativeProducer
  handle?: TransactionHandle
}

interface OpenTransaction {
  readonly handle: TransactionHandle
  readonly writer: Writer
}

class ProducerAdapter {
  private readonly session: Session
  private readonly options: ReturnType<typeof producerOptions>
  private readonly routing: RouterOptions
  private readonly transactionalId: string | undefined
  private readonly requiresIdempotence: boolean
  private current: Connected | null = null
  private disconnecting: Promise<void> | null = null
  private disconnectCount = 0

  constructor(context: KafkaContext, session: Session, config: ProducerConfig) {
    this.session = session
    this.options = producerOptions(context.config, config)
    this.transactionalId = config.transactionalId
    this.requiresIdempotence = !!config.idempotent
    this.routing = {
      world: session.world,
      partitioner: (config.createPartitioner ?? Partitioners.DefaultPartitioner)(),
      createsTopics: Boolean((config.allowAutoTopicCreation as unknown) ?? true),
      metadataMaxAgeMs: numberOption('metadataMaxAge', config.metadataMaxAge, 300_000),
      mayRetry: (attempt) =>
        attempt.unreachableMs < this.options.deliveryTimeoutMs && this.options.retryDelay(attempt) !== null,
    }
  }

  async connect(): Promise<void> {
    const { disconnectCount } = this
    if (this.disconnecting !== null) await this.disconnecting
    if (disconnectCount !== this.disconnectCount)
      throw new KafkaJSNonRetriableError('disconnect() was called before connect() completed')
    await this.session.connect()
  }

  disconnect(): Promise<void> {
    this.disconnectCount++
    return (this.disconnecting ??= this.close().finally(() => (this.disconnecting = null)))
  }

  health(): Health {
    if (this.disconnecting !== null || !this.session.isConnected)
      return { ready: false, live: true, reason: 'producer: not connected' }
    const { main, plain, transactional } = this.connected()
    return (
      [transactional?.health(), plain?.producer.health()].find((health) => health?.ready === false) ??
      main.producer.health()
    )
  }

  sender(transaction?: OpenTransaction): Sender {
    return {
      send: (record) => (transaction ? null : this.sendOne(record)) ?? this.send([record], record, transaction),
      sendBatch: (batch) => this.send(batch?.topicMessages ?? [], batch, transaction),
    }
  }

  async transaction(): Promise<Transaction> {
    const { session, transactionalId } = this
    if (!transactionalId)
      throw new KafkaJSNonRetriableError('A transaction needs a transactional id. Set transactionalId.')
    const connected = this.connected()
    connected.handle?.checkDecided()
    if (connected.handle?.isActive === true)
      throw new KafkaJSNonRetriableError(
        // Programs match on the words "already an ongoing transaction".
        'There is already an ongoing transaction. Commit or abort it first.',
      )
    const producer = (connected.transactional ??= session.client.producer({
      ...connected.options,
      idempotent: true,
      transactionalId,
    }))
    const handle = (connected.handle = new TransactionHandle(producer, session.transactionOffsets))
    const translate = (error: Error): never => {
      throw Object.assign(session.failure(error), 'maybeCommitted' in error && { maybeCommitted: true })
    }
    const opened = await handle.opened.catch((error: Error) => {
      if (this.current !== connected) throw disconnectingError()
      return translate(error)
    })
    if (this.disconnecting !== null) {
      // The producer is disconnecting, so abort the transaction that has just begun. `disconnect` would otherwise wait
      // for the application to commit or abort it.
      await handle.abort().catch(() => undefined)
      throw disconnectingError()
    }
    return {
      ...this.sender({ handle, writer: new Writer(session, producer, opened) }),
      sendOffsets: async (offsets) => handle.addOffsets(offsets),
      commit: () => handle.commit().catch(translate),
      abort: () => handle.abort().catch(translate),
      isActive: () => handle.isActive,
    }
  }

  private send(
    batch: readonly TopicMessages[],
    settings: SendSettings,
    transaction?: OpenTransaction,
  ): Promise<RecordMetadata[]> {
    // This is not an async function, because a second promise would add a quarter to the cost of a small send.
    try {
      transaction?.handle.checkActive()
      for (const entry of batch) checkMessages(entry)
      const options = toSendOptions(settings, this.requiresIdempotence || transaction !== undefined)
      const connected = this.connected()
      const writer = transaction?.writer ?? this.writerFor(connected, options?.acks ?? 'all')
      const before = transaction === undefined ? switchTo(connected, writer, batch) : undefined
      const sending = connected.router.route({ batch, writer, options, before })
      transaction?.handle.track(sending)
      return sending
    } catch (error) {
      return Promise.reject(error)
    }
  }

  /** The fast path for one message with the default settings. Returns null if the call needs `send`. */
  private sendOne(record: (TopicMessages & SendSettings) | undefined): Promise<RecordMetadata[]> | null {
    const { current } = this
    if (current === null || current.plain !== undefined) return null
    if (!Array.isArray(record?.messages) || record.messages.length !== 1) return null
    try {
      checkMessages(record)
      if (toSendOptions(record, this.requiresIdempotence) !== undefined) return null
      return this.connected().router.routeOne(record, current.main)
    } catch (error) {
      return Promise.reject(error)
    }
  }

  private writerFor(connected: Connected, acks: 'all' | 1 | 0): Writer {
    if (acks === 'all' || this.options.idempotent === false) return connected.main
    const { session } = this
    return (connected.plain ??= new Writer(
      session,
      session.client.producer({ ...connected.options, idempotent: false }),
    ))
  }

  private connected(): Connected {
    if (this.disconnecting !== null) throw disconnectingError()
    // Programs match on the words "The producer is disconnected".
    if (!this.session.isConnected)
      throw withNativeError(
        new KafkaJSError('The producer is disconnected'),
        new ClosedError('the producer was closed'),
      )
    return (this.current ??= this.open())
  }

  private open(): Connected {
    const { client } = this.session
    const router = new Router(client, this.routing)
    const retryDelay = (attempt: FailedAttempt): number | null => {
      router.restore(attempt.topic)
      return this.options.retryDelay(attempt)
    }
    const options = { ...this.options, retryDelay }
    return { router, options, main: new Writer(this.session, client.producer(options)), plainTopics: new Set() }
  }

  private async close(): Promise<void> {
    const { current, session } = this
    if (current === null) return session.disconnect()
    const { client } = session
    const deadline = session.world.after(DISCONNECT_TIMEOUT_MS, () => void client.close({ timeoutMs: 0 }))
    await Promise.all([current.router.drained(), current.handle?.settled()])
    this.current = null
    await session.disconnect()
    deadline.cancel()
  }
}

/** If a topic changes between the two producers, returns a function that waits for the other, to keep the order. */
function switchTo(
  { main, plain, plainTopics }: Connected,
  next: Writer,
  batch: readonly TopicMessages[],
): Send['before'] {
  if (plain === undefined) return undefined
  const isPlain = next === plain
  if (batch.every(({ topic }) => plainTopics.has(topic) === isPlain)) return undefined
  for (const { topic } of batch) plainTopics[isPlain ? 'add' : 'delete'](topic)
  // The earlier sends report their own errors.
  return () => (isPlain ? main : plain).producer.flush().catch(() => undefined)
}

function disconnectingError(): Error {
  return new KafkaJSNonRetriableError(
    // Programs match on the words "The producer is disconnecting".
    'The producer is disconnecting. Connect it again before you send.',
  )
}
