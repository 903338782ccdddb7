import { createClient, json, text } from '@millrace/client'
import { count, streams } from '@millrace/streams'

export const app = streams('word-count')

app
  .stream('lines', { value: text })
  .flatMap((line) => line.toLowerCase().match(/\p{L}+/gu) ?? [])
  .keyBy((word) => word)
  .aggregate('words', { n: count() })
  .to('word-counts')

// `node word-count.ts` writes a line, and prints the count of each word whenever it changes.
if (process.argv[1] === import.meta.filename) {
  const bootstrap = [process.argv[2] ?? 'localhost:9092']
  const client = createClient({ bootstrap })
  // The topic may exist already.
  await client.admin.createTopic({ name: 'lines' }).catch(() => undefined)
  await client.producer().send({ topic: 'lines', value: 'To be, or not to be' })

  await app.run({ bootstrap, stateDir: 'state' })
  const counts = client.consumer({ assign: [{ topic: 'word-counts' }], key: text, value: json<{ n: number }>() })
  for await (const { key, value } of counts) console.log(key, value?.n)
}
