// A test service that copies the topics `orders` and `refunds` to the topics `invoices` and `audit`. The command-line
// argument selects a deliberate bug.
const { mkdirSync } = require('node:fs')
const { Kafka, logLevel } = require('kafkajs')

const bug = process.argv[2]
const kafka = new Kafka({ brokers: [process.env.KAFKA_BROKERS], logLevel: logLevel.NOTHING })
const [invoices, audit] = [kafka.producer(), kafka.producer()]
const consumer = kafka.consumer({ groupId: 'billing', heartbeatInterval: 200 })
consumer.on(consumer.events.CRASH, () => process.exit(1))

if (bug === 'lock' && !mkdirSync(`${process.env.MILLRACE_RUN_DIR}/lock`, { recursive: true })) throw new Error('locked')

async function eachMessage({ message: { key, value, headers } }) {
  const messages = [{ key, value, headers: bug === 'time' ? { at: String(Date.now()) } : headers }]
  await invoices.send({ topic: 'invoices', messages }).catch((error) => {
    if (bug !== 'swallowed') throw error
  })
  const sent = audit.send({ topic: 'audit', messages })
  if (bug !== 'unawaited') await sent
}

if (bug === 'single' && process.env.MILLRACE_INSTANCE === '2') throw new Error('EADDRINUSE')
void Promise.all([
  invoices.connect(),
  audit.connect(),
  consumer.subscribe({ topics: ['orders', 'refunds'], fromBeginning: bug !== 'latest' }),
]).then(() => consumer.run({ eachMessage }))
