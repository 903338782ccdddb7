import type kafkajs from 'kafkajs'
import { CLASSIC_TIMES, FETCH_WAIT_MS, type Leave, type MemberCallbacks, type MemberOptions } from './member.ts'

/**
 * Joins the group with kafkajs or `@millrace/kafkajs`. Like most applications, it uses `eachMessage` and automatic
 * commits.
 */
export async function joinByKafkaJs(
  library: 'kafkajs' | '@millrace/kafkajs',
  { bootstrap, group, topic, clientId, retries = 1_000 }: MemberOptions,
  { read, send, failed }: MemberCallbacks,
): Promise<Leave> {
  const { Kafka, logLevel } = (await import(library)) as typeof kafkajs
  const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 1_000 }
  const kafka = new Kafka({
    brokers: [...bootstrap],
    clientId,
    logLevel: logLevel.NOTHING,
    connectionTimeout: 500,
    retry,
  })
  const consumer = kafka.consumer({
    groupId: group,
    ...CLASSIC_TIMES,
    maxWaitTimeInMs: FETCH_WAIT_MS,
    retry: { ...retry, retries },
  })
  consumer.on(consumer.events.CRASH, ({ payload }) => {
    if (!payload.restart) failed(payload.error)
  })
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => send({ kind: 'joined', isLeader: payload.isLeader }))
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) =>
      read({
        atMs: Date.now(),
        appendedMs: Number(message.timestamp),
        partition,
        offset: Number(message.offset),
        value: message.value?.toString() ?? '',
      }),
  })
  return () => consumer.disconnect()
}
