// A billing service on KafkaJS, with its default timeouts.
import { existsSync, writeFileSync } from 'node:fs'
import { Kafka, logLevel, Partitioners } from 'kafkajs'

const { KAFKA_BROKERS = '', MILLRACE_RUN_DIR, BUG } = process.env
const kafka = new Kafka({ brokers: [KAFKA_BROKERS], logLevel: logLevel.ERROR })
const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner })
const consumer = kafka.consumer({ groupId: 'billing' })
process.on('SIGTERM', () => void consumer.disconnect().then(() => process.exit()))
consumer.on(consumer.events.CRASH, () => process.exit(1))

await producer.connect()
await consumer.subscribe({ topic: 'orders', fromBeginning: true })
await consumer.run({
  autoCommit: BUG !== 'commit-before-work',
  eachMessage: async ({ topic, partition, message: { key, value, offset } }) => {
    if (BUG === 'commit-before-work')
      await consumer.commitOffsets([{ topic, partition, offset: String(Number(offset) + 1) }])
    const { id } = JSON.parse(String(value)) as { id: number }
    const charge = `${MILLRACE_RUN_DIR}/charge-${id}`
    if (BUG === 'marked-done-too-early' && existsSync(charge)) return
    writeFileSync(charge, '')
    await producer.send({ topic: 'invoices', messages: [{ key, value: JSON.stringify({ order: id }) }] })
  },
})
