// How a member handles orders with each client. kafkajs and @platformatic/kafka are used as their manuals recommend for
// work that must not be lost. Each library is imported lazily, so that a member starts quickly.
import { setTimeout as sleep } from 'node:timers/promises'
import type kafkajs from 'kafkajs'

export interface MemberOptions {
  readonly client: MemberClient
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  readonly clientId: string
  /** The number of retries after which a kafkajs-style consumer restarts. Defaults to 1,000. */
  readonly retries?: number | undefined
  /** Whether orders take time and are handled concurrently, so that later orders overtake earlier ones. */
  readonly isConcurrent?: boolean | undefined
}

/** An event other than an order. Only clients with the API of kafkajs report whether they lead the group. */
export interface MemberEvent {
  readonly event: 'assigned' | 'reopened'
  readonly isLeader?: boolean
}

export interface MemberCallbacks {
  note(event: MemberEvent): void
  /** Resolves when the order is handled. */
  handle(record: { partition: number; offset: unknown; timestamp: unknown; value: unknown }): Promise<void>
}

/** Joins the group, and returns a function that commits and leaves it. A client that gives up crashes the process. */
type Join = (options: MemberOptions, callbacks: MemberCallbacks) => Promise<() => Promise<unknown>>

/** The shortest session timeout that Kafka allows by default, so that a killed member is replaced quickly. */
export const SESSION_MS = 6_000
export const HEARTBEAT_MS = 300
const REBALANCE_MS = 10_000
/** A short fetch wait, because a pending empty fetch delays a client's shutdown and its next join. */
const FETCH_WAIT_MS = 100
const COMMIT_MS = 500
const CONCURRENCY = 16

/** `platformatic` and `millrace` use the consumer group protocol (KIP-848), and the rest use the classic protocol. */
export const JOINS = {
  kafkajs: joinByKafkaJs('kafkajs'),
  platformatic: joinByPlatformatic(),
  millrace: joinByMillrace('consumer'),
  'millrace-classic': joinByMillrace('classic'),
  'millrace-kafkajs': joinByKafkaJs('@millrace/kafkajs'),
}
export type MemberClient = 'kafkajs' | 'platformatic' | 'millrace' | 'millrace-classic' | 'millrace-kafkajs'
export const MEMBER_CLIENTS = Object.keys(JOINS) as readonly MemberClient[]

function joinByMillrace(protocol: 'consumer' | 'classic'): Join {
  return async ({ bootstrap, group, topic, clientId, isConcurrent }, { note, handle }) => {
    const { createClient, text } = await import('@millrace/client')
    const client = createClient({ bootstrap, clientId })
    const consumer = client.consumer({
      group,
      topics: [topic],
      value: text,
      protocol,
      maxWaitMs: FETCH_WAIT_MS,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: REBALANCE_MS,
      onRebalance: ({ assigned }) => void (assigned.length > 0 && note({ event: 'assigned' })),
    })
    void consumer.run(isConcurrent === true ? { concurrency: CONCURRENCY, orderBy: 'key' } : {}, handle)
    return () => client.close()
  }
}

/** Like most applications, it uses `eachMessage` and automatic commits. */
function joinByKafkaJs(library: 'kafkajs' | '@millrace/kafkajs'): Join {
  return async ({ bootstrap, group, topic, clientId, retries = 1_000, isConcurrent }, { note, handle }) => {
    const { Kafka, logLevel } = (await import(library)) as typeof kafkajs
    const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 1_000 }
    const connection = { brokers: [...bootstrap], clientId, connectionTimeout: 500, retry }
    const consumer = new Kafka({ ...connection, logLevel: logLevel.NOTHING }).consumer({
      groupId: group,
      sessionTimeout: SESSION_MS,
      rebalanceTimeout: REBALANCE_MS,
      heartbeatInterval: HEARTBEAT_MS,
      maxWaitTimeInMs: FETCH_WAIT_MS,
      retry: { ...retry, retries },
    })
    consumer.on(consumer.events.CRASH, ({ payload }) => void (payload.restart || Promise.reject(payload.error)))
    consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => note({ event: 'assigned', isLeader: payload.isLeader }))
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      partitionsConsumedConcurrently: isConcurrent === true ? CONCURRENCY : 1,
      eachMessage: ({ partition, message }) => handle({ ...message, partition }),
    })
    return () => consumer.disconnect()
  }
}

/**
 * Commits manually, and only for partitions that it owns, because auto-commit may include records that are still
 * buffered. The library closes the stream when a broker disappears from the metadata, so the member opens a new one.
 */
function joinByPlatformatic(): Join {
  return async ({ bootstrap, group, topic, clientId }, { note, handle }) => {
    const { Consumer } = await import('@platformatic/kafka')
    const timeouts = { maxWaitTime: FETCH_WAIT_MS, connectTimeout: 500, retries: 100, retryDelay: 50 }
    const membership = { groupId: group, groupProtocol: 'consumer', autocommit: false } as const
    const consumer = new Consumer({ clientId, bootstrapBrokers: [...bootstrap], ...membership, ...timeouts })
    consumer.on('consumer:group:join', () => note({ event: 'assigned' }))
    consumer.on('consumer:group:rejoin', () => note({ event: 'assigned' }))
    const next = new Map<number, { topic: string; partition: number; offset: bigint; leaderEpoch: number }>()
    const leaving = new AbortController()
    const owns = (partition: number): boolean => consumer.assignments?.[0]?.partitions.includes(partition) === true
    const commit = async (): Promise<void> => {
      const offsets = [...next.values()].filter(({ partition }) => owns(partition))
      next.clear()
      // Ignore a failed commit, which only causes rereads.
      if (offsets.length > 0) await consumer.commit({ offsets }).catch(() => {})
    }
    const read = async (): Promise<void> => {
      const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
      for await (const { partition, offset, timestamp, value, leaderEpoch } of stream) {
        if (leaving.signal.aborted || !owns(partition)) continue
        await handle({ partition, offset, timestamp, value })
        next.set(partition, { topic, partition, offset: offset + 1n, leaderEpoch })
      }
    }
    const repeat = async (pauseMs: number, action: () => Promise<void>): Promise<void> => {
      for (; !leaving.signal.aborted; await sleep(pauseMs)) await action()
    }
    // A new stream begins at the committed offsets, so uncommitted records are read again.
    void repeat(50, () => read().catch(() => (next.clear(), note({ event: 'reopened' }))))
    const committing = repeat(COMMIT_MS, commit)
    return async () => {
      leaving.abort()
      await committing.then(commit)
      await consumer.close(true)
    }
  }
}
