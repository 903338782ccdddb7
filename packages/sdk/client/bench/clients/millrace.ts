import type * as millrace from '../../src/index.ts'
import { measure } from './measure.ts'

measure(async (load, { bootstrap, idempotent }) => {
  const { createClient } = (await load('@millrace/client')) as typeof millrace
  const client = createClient({ bootstrap })
  const count = async (
    batches: AsyncIterable<readonly millrace.ConsumedRecord[]>,
    onRecord: (bytes: number) => void,
  ): Promise<void> => {
    for await (const records of batches) for (const { value } of records) onRecord(value?.length ?? 0)
  }
  return {
    producer: async (topic, aim) => {
      const producer = client.producer({ idempotent, lingerMs: aim === 'latency' ? 0 : 5 })
      return {
        send: (value) => producer.send({ topic, value }),
        sendMany: (values) => producer.sendAll(values.map((value) => ({ topic, value }))),
      }
    },
    read: (topic, onRecord) => count(client.consumer({ assign: [{ topic }] }).batches(), onRecord),
    readInGroup: (topic, group, onRecord) => count(client.consumer({ group, topics: [topic] }).batches(), onRecord),
  }
})
