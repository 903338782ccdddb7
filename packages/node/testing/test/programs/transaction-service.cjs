// A test service that copies `orders` to `invoices` in transactions. The argument selects a deliberate bug.
const { createClient } = require('@millrace/client')

const bug = process.argv[2]
const client = createClient({ bootstrap: [process.env.KAFKA_BROKERS] })
const consumer = client.consumer({ group: 'billing', topics: ['orders'] })
const producer = client.producer({ transactionalId: `billing-${process.env.MILLRACE_INSTANCE}` })
const seen = new Set()

void consumer.runInTransactions(producer, async (records, transaction) => {
  for (const { key, value } of records) {
    if (bug === 'remembers' && seen.has(String(value))) continue
    seen.add(String(value))
    await transaction.send({ topic: 'invoices', key, value })
  }
})
