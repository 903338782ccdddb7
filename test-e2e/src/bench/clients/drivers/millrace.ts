import type * as millrace from '@millrace/client'
import { type BenchRecord, HEADER } from '../payload.ts'
import { measure } from './measure.ts'

measure(async (load, { bootstrap }) => {
  const { createClient } = (await load('@millrace/client')) as typeof millrace
  const client = createClient({ bootstrap })
  return {
    producer: async (topic) => {
      const producer = client.producer()
      const toRecord = ({ key, value, header }: BenchRecord): millrace.ProducerRecord =>
        header === null ? { topic, value } : { topic, key, value, headers: { [HEADER]: header } }
      return {
        send: (record) => producer.send(toRecord(record)),
        sendMany: (records) => producer.sendAll(records.map(toRecord)),
      }
    },
    readInGroup: async (topic, group, onRecord) => {
      for await (const records of client.consumer({ group, topics: [topic] }).batches())
        for (const record of records) onRecord(record)
    },
  }
})
