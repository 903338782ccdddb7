// A test service that copies batches of `orders` to `invoices`. The command-line argument selects how it does that.
const { mkdirSync } = require('node:fs')
const { setTimeout: sleep } = require('node:timers/promises')
const { Kafka, logLevel } = require('kafkajs')

const mode = process.argv[2]
const kafka = new Kafka({ brokers: [process.env.KAFKA_BROKERS], logLevel: logLevel.NOTHING })
const producer = kafka.producer(mode === 'remembers' ? { retry: { retries: 1 } } : {})
const consumer = kafka.consumer({ groupId: 'billing', readUncommitted: mode === 'uncommitted' })
consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || process.exit(1))

const send = ({ key, value }, topic = 'invoices') => producer.send({ topic, messages: [{ key, value }] })
const store = (name) => mkdirSync(`${process.env.MILLRACE_RUN_DIR}/${name}`, { recursive: true })

const seen = new Set()

const HANDLERS = {
  'acks-0': ({ key, value }) => producer.send({ topic: 'invoices', acks: 0, messages: [{ key, value }] }),
  'acks-1': ({ key, value }) => producer.send({ topic: 'invoices', acks: 1, messages: [{ key, value }] }),
  remembers: (message) => seen.has(String(message.value)) || (seen.add(String(message.value)) && send(message)),
  'drops-dead-letters': (message) => send(message).catch(() => send(message, 'failed-orders').catch(() => undefined)),
  'gives-up': (message) => send(message).catch(() => send(message).catch(() => undefined)),
  'dead-letters': (message) => send(message).catch(() => send(message, 'failed-orders')),
  'in-background': (message) => void send(message),
  'commits-highest': async (message, { topic, partition }) => {
    await send(message)
    await consumer.commitOffsets([{ topic, partition, offset: String(Number(message.offset) + 1) }])
  },
  'two-writes': async (message) => {
    if (store(`seen-${message.value}`)) await sleep(300).then(() => store(`charged-${message.value}`))
    await send(message)
  },
}

async function eachBatch({ batch }) {
  if (mode === 'backwards') batch = { messages: batch.messages.toReversed() }
  const handle = (message) => (HANDLERS[mode] ? HANDLERS[mode](message, batch) : send(message))
  if (mode === 'concurrent' || mode === 'commits-highest') await Promise.all(batch.messages.map(handle))
  else for (const message of batch.messages) await handle(message)
}

void Promise.all([producer.connect(), consumer.subscribe({ topic: 'orders' })]).then(() => consumer.run({ eachBatch }))
