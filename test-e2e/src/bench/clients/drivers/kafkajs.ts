import type kafkajs from 'kafkajs'
import { measure } from './measure.ts'

measure(async (load, { bootstrap }) => {
  const { Kafka, logLevel, Partitioners } = ((await load('kafkajs')) as { default: typeof kafkajs }).default
  const kafka = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING })
  return {
    producer: async (topic) => {
      const producer = kafka.producer({
        idempotent: true,
        allowAutoTopicCreation: false,
        createPartitioner: Partitioners.DefaultPartitioner,
      })
      await producer.connect()
      return {
        send: (value) => producer.send({ topic, acks: -1, messages: [{ value }] }),
        sendMany: (values) => producer.send({ topic, acks: -1, messages: values.map((value) => ({ value })) }),
      }
    },
    readInGroup: async (topic, groupId, onRecord) => {
      const consumer = kafka.consumer({ groupId })
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        eachBatch: async ({ batch }) => {
          for (const { value } of batch.messages) onRecord(value?.length ?? 0)
        },
      })
    },
  }
})
