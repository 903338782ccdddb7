// The simulator's entry to this package.
import type { ClientWorld } from '@millrace/client/internal'
import type { KafkaConfig } from '../src/config.ts'
import { createConsumer } from '../src/consumer/consumer.ts'
import type { Kafka } from '../src/kafka.ts'
import type { Logger } from '../src/logger.ts'
import { createProducer } from '../src/producer/producer.ts'
import { TransactionOffsets } from '../src/transaction-offsets.ts'

export type SimulatedKafka = Pick<Kafka, 'producer' | 'consumer'>

/** Returns a `Kafka` that runs in a simulated process. Its backoff has no jitter, so that a seed repeats exactly. */
export function simulatedKafka(world: ClientWorld, given: KafkaConfig): SimulatedKafka {
  const config = { ...given, retry: { ...given.retry, factor: 0 } }
  const ignore = (): void => undefined
  const warn = (message: string): void => world.warn('KAFKAJS', message)
  const logger: Logger = {
    debug: ignore,
    info: ignore,
    warn,
    error: warn,
    setLogLevel: ignore,
    namespace: () => logger,
  }
  const context = { config, logger, world, hasTracer: true, transactionOffsets: new TransactionOffsets() }
  return {
    producer: (options) => createProducer(context, options),
    consumer: (options) => createConsumer(context, options),
  }
}
