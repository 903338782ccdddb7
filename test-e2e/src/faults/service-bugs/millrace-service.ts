// A billing service on @millrace/client, as a group consumer (KIP-848) or as the worker of a queue.
import { writeFileSync } from 'node:fs'
import { type ConsumedRecord, createClient, json, text } from '@millrace/client'

const { KAFKA_BROKERS = '', MILLRACE_RUN_DIR, MODE, BUG } = process.env
const client = createClient({ bootstrap: [KAFKA_BROKERS] })
const producer = client.producer({ value: json() })
const options = { group: 'billing', topics: ['orders'], key: text, value: json<{ id: number }>() }

async function bill({ key, value }: ConsumedRecord<string, { id: number }>): Promise<void> {
  const attempt = BUG === 'effect-not-idempotent' ? `.${crypto.randomUUID()}` : ''
  writeFileSync(`${MILLRACE_RUN_DIR}/charge-${value?.id}${attempt}`, '')
  const sent = producer.send({ topic: 'invoices', key, value: { order: value?.id } })
  if (BUG !== 'send-not-awaited') await sent
}

const orders = MODE === 'queue' ? client.queue(options) : client.consumer(options)
process.on('SIGTERM', () => void orders.close())
await orders.run({ concurrency: 1 }, bill)
await client.close()
