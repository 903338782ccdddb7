import type * as millrace from '@millrace/client'
import { measure } from './measure.ts'

measure(async (load, { bootstrap }) => {
  const { createClient } = (await load('@millrace/client')) as typeof millrace
  const client = createClient({ bootstrap })
  return {
    producer: async (topic, aim) => {
      const producer = client.producer({ idempotent: true, lingerMs: aim === 'latency' ? 0 : 5 })
      return {
        send: (value) => producer.send({ topic, value }),
        sendMany: (values) => producer.sendAll(values.map((value) => ({ topic, value }))),
      }
    },
    readInGroup: async (topic, group, onRecord) => {
      for await (const records of client.consumer({ group, topics: [topic] }).batches())
        for (const { value } of records) onRecord(value?.length ?? 0)
    },
  }
})
