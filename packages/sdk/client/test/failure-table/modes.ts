import {
  type GroupConsumer,
  type Health,
  type Producer,
  type QueueRunOptions,
  type RunOptions,
  text,
} from '../../src/index.ts'
import type { Failure } from './failures.ts'
import type { Host } from './host.ts'

/** One instance of an application. Its group has the name of its input topic. */
export interface Application {
  readonly host: Host
  readonly topic: string
  readonly signal: AbortSignal
  readonly producer: Producer
  /** Handles a record, and writes its output in the given transaction or in one of its own. */
  readonly handle: (value: string | null, transaction?: Pick<Producer, 'send'>) => Promise<void>
  readonly onRejected: () => void
}

export interface Running {
  readonly ended: Promise<unknown>
  health(): Health
  close(): Promise<void>
}

/** `exits` is a loop whose body has thrown. The consumer cannot tell that from a `break`, so it is merely closed. */
export type Outcome = 'discards' | 'waits' | 'stops' | 'exits'

export interface Mode {
  readonly start: (application: Application) => Running | Promise<Running>
  /** What a lasting failure leads to if nothing interrupts the application. */
  readonly outcome: (failure: Failure) => Outcome
}

export const STALL_MS = 12_000
const TWICE = { attempts: 2, delayMs: 100 }
const OPTIONAL = { optionalOutputs: [/replies\..*/] }

const stops: Mode['outcome'] = ({ kind }) => (kind === 'declared' ? 'waits' : 'stops')

function discards(denied: Outcome): Mode['outcome'] {
  return ({ kind }) =>
    ({ record: 'discards', dependency: 'waits', declared: 'waits', denied, process: 'stops' } as const)[kind]
}

function common({ topic, signal }: Application) {
  return { group: topic, topics: [topic], value: text, signal, stallTimeoutMs: STALL_MS }
}

function inGroup(
  consume: (consumer: GroupConsumer<Uint8Array, string>, application: Application) => Promise<void>,
): Mode['start'] {
  return (application) => {
    const consumer = application.host.client.consumer(common(application))
    return { ended: consume(consumer, application), health: () => consumer.health(), close: () => consumer.close() }
  }
}

function withDeadLetters(options: RunOptions): Mode {
  const start = inGroup((consumer, { topic, handle }) =>
    consumer.run({ ...options, ...OPTIONAL, deadLetter: `${topic}-dead` }, ({ value }) => handle(value)),
  )
  return { start, outcome: discards('stops') }
}

function inQueue(options: (topic: string) => QueueRunOptions): Mode {
  const start: Mode['start'] = (application) => {
    const { host, topic, handle, onRejected } = application
    const queue = host.client.queue({
      ...common(application),
      onAcknowledged: ({ type }) => type === 'reject' && onRejected(),
    })
    const ended = queue.run({ ...options(topic), ...OPTIONAL }, ({ value }) => handle(value))
    return { ended, health: () => queue.health(), close: () => queue.close() }
  }
  return { start, outcome: discards('waits') }
}

function inKafkaJS(handler: 'eachMessage' | 'eachBatch'): Mode {
  const start: Mode['start'] = async ({ host, topic, signal, handle }) => {
    const retry = { restartOnFailure: () => Promise.resolve(false) }
    const consumer = (await host.kafka()).consumer({ groupId: topic, retry, maxWaitTimeInMs: 500 })
    const { promise: ended, resolve, reject } = Promise.withResolvers<void>()
    // `disconnect` makes the consumer live again, also while it is crashing. So whichever comes first is the outcome.
    let outcome: 'closed' | 'crashed' | undefined
    const close = async (): Promise<void> => {
      if ((outcome ??= 'closed') === 'closed') await consumer.disconnect().then(resolve)
    }
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if ((outcome ??= 'crashed') === 'crashed') reject(payload.error)
    })
    signal.addEventListener('abort', () => void close())
    await consumer.subscribe({ topic, fromBeginning: true })
    if (handler === 'eachMessage') void consumer.run({ eachMessage: ({ message }) => handle(String(message.value)) })
    else
      void consumer.run({
        async eachBatch({ batch }) {
          for (const { value } of batch.messages) await handle(String(value))
        },
      })
    return { ended, health: () => consumer.health?.() as Health, close }
  }
  return { start, outcome: stops }
}

export const MODES = {
  'for await': {
    outcome: () => 'exits',
    start: inGroup(async (consumer, { handle }) => {
      for await (const { value } of consumer) await handle(value)
    }),
  },
  'batches()': {
    outcome: () => 'exits',
    start: inGroup(async (consumer, { handle }) => {
      for await (const batch of consumer.batches()) for (const { value } of batch) await handle(value)
    }),
  },
  run: { outcome: stops, start: inGroup((consumer, { handle }) => consumer.run(({ value }) => handle(value))) },
  'run with dead letters': withDeadLetters({ retry: TWICE }),
  'run by key': withDeadLetters({ orderBy: 'key', concurrency: 4 }),
  'run with a retry topic': withDeadLetters({ retry: { delays: [100] } }),
  runBatches: {
    outcome: stops,
    start: inGroup((consumer, { handle }) =>
      consumer.runBatches({ retry: TWICE, concurrency: 2 }, async ({ records }) => {
        for (const { value } of records) await handle(value)
      }),
    ),
  },
  runInTransactions: {
    outcome: (failure) => (failure.isRetriable ? 'waits' : stops(failure)),
    start: inGroup((consumer, { producer, handle }) =>
      consumer.runInTransactions(producer, async (records, transaction) => {
        for (const { value } of records) await handle(value, transaction)
      }),
    ),
  },
  queue: inQueue(() => ({ retry: TWICE, deadLetter: false })),
  'queue with dead letters': inQueue((topic) => ({ retry: TWICE, concurrency: 4, deadLetter: `${topic}-dead` })),
  'queue with a retry topic': inQueue((topic) => ({ retry: { delays: [100] }, deadLetter: `${topic}-dead` })),
  eachMessage: inKafkaJS('eachMessage'),
  eachBatch: inKafkaJS('eachBatch'),
} satisfies Readonly<Record<string, Mode>>
