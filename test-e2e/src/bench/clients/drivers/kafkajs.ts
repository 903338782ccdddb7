import type kafkajs from 'kafkajs'
import { type BenchRecord, HEADER } from '../payload.ts'
import { measure } from './measure.ts'

function toMessage({ key, value, header }: BenchRecord): kafkajs.Message {
  return header === null ? { value } : { key, value, headers: { [HEADER]: header } }
}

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
        send: (record) => producer.send({ topic, acks: -1, messages: [toMessage(record)] }),
        sendMany: (records) => producer.send({ topic, acks: -1, messages: records.map(toMessage) }),
      }
    },
    readInGroup: async (topic, groupId, onRecord) => {
      const consumer = kafka.consumer({ groupId })
      await consumer.connect()
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({
        eachBatch: async ({ batch }) => {
          for (const message of batch.messages) onRecord(message)
        },
      })
    },
  }
})
