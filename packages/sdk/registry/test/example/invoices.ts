import { createClient } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'

const [broker = '127.0.0.1:9092', url = 'http://127.0.0.1:8081'] = process.argv.slice(2)
await using client = createClient({ bootstrap: [broker] })
const registry = schemaRegistry({ url })

const fields = [
  { name: 'id', type: 'long' },
  { name: 'note', type: 'string' },
] as const
const value = registry.avro({ schema: { type: 'record', name: 'Invoice', fields } })

// The topic may exist already.
await client.admin.createTopic({ name: 'invoices' }).catch(() => undefined)
await client.producer({ value }).send({ topic: 'invoices', value: { id: 7, note: 'a gift' } })

for await (const invoice of client.consumer({ group: 'accounting', topics: ['invoices'], value })) {
  console.log(invoice.value) // its type follows from the schema
  break
}
