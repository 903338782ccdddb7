import { createAdmin } from './admin/admin.ts'
import type { Admin, AdminConfig } from './admin/types.ts'
import type { KafkaConfig } from './config.ts'
import { createConsumer } from './consumer/consumer.ts'
import type { Consumer, ConsumerConfig } from './consumer/types.ts'
import { createLogger, type Logger } from './logger.ts'
import { createProducer } from './producer/producer.ts'
import type { Producer, ProducerConfig } from './producer/types.ts'
import type { KafkaContext } from './session.ts'
import { TransactionOffsets } from './transaction-offsets.ts'

// A symbol key is used because a private field would make the type nominal and break applications' test doubles.
const CONTEXT = Symbol('context')

function context(kafka: Kafka): KafkaContext {
  // Tracing libraries instrument KafkaJS by replacing factory methods such as `producer`, on the prototype or in a
  // subclass. A replaced method therefore means that a tracer is attached.
  const hasTracer = kafka.producer !== OWN_FACTORY
  return { ...(Reflect.get(kafka, CONTEXT) as KafkaContext), hasTracer }
}

/**
 * The connection settings for a cluster. Each object that it creates has its own connections.
 *
 * @example
 * const producer = new Kafka({ brokers: ['127.0.0.1:9092'] }).producer()
 * await producer.connect()
 * await producer.send({ topic: 'orders', messages: [{ key: 'ada', value: 'first order' }] })
 * await producer.disconnect()
 */
export class Kafka {
  constructor(config: KafkaConfig) {
    const logger = createLogger({ level: config.logLevel, logCreator: config.logCreator })
    const value: KafkaContext = { config: { ...config }, logger, transactionOffsets: new TransactionOffsets() }
    Object.defineProperty(this, CONTEXT, { value, configurable: true })
  }

  /** Creates a producer. Call its `connect` before you send. */
  producer(config: ProducerConfig = {}): Producer {
    return createProducer(context(this), config)
  }

  /** Creates an admin client. */
  admin(config?: AdminConfig): Admin {
    return createAdmin(context(this), config)
  }

  /** Creates a member of a consumer group. It joins when you call its `run`. */
  consumer(config: ConsumerConfig): Consumer {
    return createConsumer(context(this), config)
  }

  /** The root logger. */
  logger(): Logger {
    return context(this).logger
  }
}

const OWN_FACTORY: unknown = Reflect.get(Kafka.prototype, 'producer')
