// `reading-program.ts BOOTSTRAP GROUP TOPIC` runs a kafkajs consumer in a separate process,
// which tests can kill. Prints each record as a line of JSON.
import { Kafka, logLevel } from 'kafkajs'

const [bootstrap = '', groupId = '', topic = ''] = process.argv.slice(2)
// Few retries, because kafkajs looks for a new coordinator only after all retries with the old one have failed.
const retry = { initialRetryTime: 50, maxRetryTime: 500, retries: 5 }
const kafka = new Kafka({ clientId: 'reader', brokers: bootstrap.split(','), logLevel: logLevel.NOTHING, retry })
const consumer = kafka.consumer({ groupId, sessionTimeout: 6_000, heartbeatInterval: 500, retry })

// Exit when the test process does.
process.once('disconnect', () => process.exit())
consumer.on(consumer.events.GROUP_JOIN, ({ payload }) => {
  process.stdout.write(`${JSON.stringify(['owns', payload.memberAssignment[topic] ?? []])}\n`)
})
await consumer.connect()
await consumer.subscribe({ topics: [topic], fromBeginning: true })
await consumer.run({
  autoCommitThreshold: 20,
  eachMessage: async ({ partition, message }) => {
    process.stdout.write(`${JSON.stringify(['read', partition, Number(message.offset)])}\n`)
  },
})
