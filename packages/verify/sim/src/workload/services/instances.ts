// The instances of a service, written as the manual recommends. Their handlers are slow, fail and seek at random.
import type { Draw } from '@millrace/base'
import { type ConsumedRecord, type Health, json, KafkaError } from '@millrace/client'
import { GROUP, type ServiceKind, type ServicesPlan, TOPIC } from './plan.ts'
import type { ServiceProcess } from './service-process.ts'

export interface InstanceDeps {
  readonly plan: ServicesPlan
  readonly process: ServiceProcess
  readonly draw: Draw
  /** Reports that the work for the message with this key is done. */
  readonly handled: (key: Uint8Array | null) => void
  readonly fail: (invariant: string, detail: string) => void
}

export interface Instance {
  health(): Health
  stop(): Promise<void>
}

const CLIENT = { retryTimeoutMs: 120_000, requestTimeoutMs: 6_000 }
const STALL_TIMEOUT_MS = 20_000
const RETRY = { attempts: 100, delayMs: 10, maxDelayMs: 50 }
const FAILURE_PERCENT = 20

export const INSTANCES: Readonly<Record<ServiceKind, (deps: InstanceDeps) => Instance>> = {
  eachMessage: startKafkaJs,
  eachBatch: startKafkaJs,
  run: startHandler,
  queue: startQueue,
  transactions: startTransactions,
}

/** Does the work for a message, and resolves with whether it has succeeded. A failure is slow, like a timeout. */
async function work({ process, draw, handled }: InstanceDeps, key: Uint8Array | null): Promise<boolean> {
  const fails = draw.chance(FAILURE_PERCENT)
  await process.sleep(draw.between(1, fails ? 1_200 : 30))
  if (!fails) handled(key)
  return !fails
}

function startKafkaJs(deps: InstanceDeps): Instance {
  const { plan, process, draw } = deps
  const times = { heartbeatInterval: 300, sessionTimeout: 6_000, maxWaitTimeInMs: 500, metadataMaxAge: 4_000 }
  const consumer = process.kafka.consumer({ groupId: GROUP, allowAutoTopicCreation: false, ...times })
  const retry = (partition: number, offset: string): void => {
    if (draw.chance(25)) throw new Error('the database is down')
    consumer.seek({ topic: TOPIC, partition, offset })
    if (draw.chance(70)) return
    const selection = [{ topic: TOPIC, partitions: [partition] }]
    consumer.pause(selection)
    // `resume` throws while the consumer is stopped or restarting, which ends the pause anyway.
    process
      .sleep(300)
      .then(() => consumer.resume(selection))
      .catch(() => undefined)
  }
  consumer.subscribe({ topic: TOPIC, fromBeginning: plan.from === 'earliest' }).catch(() => undefined)
  void consumer.run({
    partitionsConsumedConcurrently: plan.concurrency,
    eachBatchAutoResolve: false,
    async eachBatch({ batch, resolveOffset, heartbeat, isRunning, isStale }) {
      for (const { key, offset } of batch.messages) {
        if (!isRunning() || isStale()) return
        if (!(await work(deps, key))) retry(batch.partition, offset)
        resolveOffset(offset)
        await heartbeat()
      }
    },
    ...(plan.kind === 'eachMessage' && {
      async eachMessage({ partition, message: { key, offset } }) {
        if (!(await work(deps, key))) retry(partition, offset)
      },
    }),
  })
  return { health: () => consumer.health?.() as Health, stop: () => consumer.disconnect() }
}

function options({ plan: { from } }: InstanceDeps) {
  return { group: GROUP, topics: [TOPIC], from, stallTimeoutMs: STALL_TIMEOUT_MS }
}

/** Overwrites the key, as a handler does that decrypts in place, and throws. */
function spoil({ key }: ConsumedRecord): never {
  key?.fill(0x3f)
  throw new Error('the database is down')
}

function startHandler(deps: InstanceDeps): Instance {
  const { plan, process, draw, fail } = deps
  const client = process.client(CLIENT)
  const consumer = client.consumer(options(deps))
  void consumer.run({ concurrency: plan.concurrency, retry: RETRY }, async (record, { attempt }) => {
    if (attempt > 1 && !process.warnings.has('MILLRACE_HANDLER_FAILED'))
      fail('failures-logged', `${process.name} retries a handler without a warning`)
    if (await work(deps, record.key)) return
    if (draw.chance(50)) spoil(record)
    void consumer.seek(record, { offset: record.offset })
  })
  return { health: () => consumer.health(), stop: () => client.close() }
}

function startQueue(deps: InstanceDeps): Instance {
  const { plan, process } = deps
  const client = process.client(CLIENT)
  const queue = client.queue(options(deps))
  // A worker retries a job itself only near the delivery limit, where a crash could lose the job.
  const isSafe = !plan.hasFaults && plan.steps.every(({ kind }) => kind !== 'kill' && kind !== 'stop')
  void queue.run({ concurrency: plan.concurrency, retry: RETRY }, (record, { attempt }) =>
    record.offset % 3 === 0 && attempt < (isSafe ? 10 : 2) ? spoil(record) : deps.handled(record.key),
  )
  return { health: () => queue.health(), stop: () => client.close() }
}

function startTransactions(deps: InstanceDeps): Instance {
  const { plan, process, handled, fail } = deps
  const client = process.client(CLIENT)
  const producer = client.producer({ transactionalId: process.name, transactionTimeoutMs: 10_000 })
  const onUndecodable = ({ key }: ConsumedRecord): void => handled(key)
  const consumer = client.consumer({ ...options(deps), value: json(), commit: 'manual', onUndecodable })
  const aborted = (error: unknown): void => {
    const isOrderly = !plan.hasFaults && process.slowUntilMs === 0
    if (isOrderly && error instanceof KafkaError) fail('orderly-rebalance', `${process.name}: ${error.message}`)
  }
  const loop = async (): Promise<void> => {
    for await (const { key } of consumer) {
      handled(key)
      await producer.transaction((transaction) => transaction.commitOffsets(consumer)).catch(aborted)
    }
  }
  void loop()
  return { health: () => consumer.health(), stop: () => client.close() }
}
