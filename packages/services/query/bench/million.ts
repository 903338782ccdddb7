// Prints how long it takes to find one of a million records in several ways. Its cluster is in this process and in memory.
import { createTestCluster } from '@millrace/testing'
import { compileFilter, RecordDecoder, runQuery, TopicSearch } from '../src/index.ts'

const RECORDS = 1_000_000
const PER_CALL = 10_000

const cluster = await createTestCluster({ nodes: 1, topics: { orders: { partitions: 1 } } })
const producer = cluster.client.producer({ compression: 'lz4' })
for (let at = 0; at < RECORDS; at += PER_CALL)
  await producer.sendAll(
    Array.from({ length: PER_CALL }, (_, more) => ({
      topic: 'orders',
      key: `c-${at + more}`,
      value: JSON.stringify({
        id: at + more,
        status: 'new',
        customer: { country: 'DE', name: 'Customer of a shop' },
        total: 12.5,
        items: 3,
      }),
    })),
  )

const STATEMENTS = [
  'select * from orders where offset = 999999',
  `select * from orders where key = 'c-999999'`,
  `select * from orders where value->>'id' = 999999`,
  'select count(*) from orders',
  `select value->>'status', count(*) from orders group by 1`,
]
if (process.argv[2] === 'stay') {
  process.stdout.write(`${cluster.bootstrap.join()}\n`)
  await new Promise(() => {})
}
for (const sql of STATEMENTS) {
  const startedAt = performance.now()
  const { rows, seen } = await runQuery(cluster.client, sql, { decode: new RecordDecoder(), from: 'earliest' })
  const seconds = (performance.now() - startedAt) / 1_000
  process.stdout.write(`${seconds.toFixed(1)} s, ${rows.length} rows of ${seen[0]?.records} records: ${sql}\n`)
}
for (const text of ['value.id = 0', '"id":0,']) {
  const startedAt = performance.now()
  const { client } = cluster
  const decode = new RecordDecoder()
  const search = new TopicSearch({ client, topic: 'orders', filter: compileFilter(text), decode, maxFound: 1 })
  await search.run(new AbortController().signal)
  const { found, readRecords } = search.state
  const seconds = (performance.now() - startedAt) / 1_000
  process.stdout.write(`${seconds.toFixed(1)} s, ${found.length} found in ${readRecords} records: search for ${text}\n`)
}
await cluster.close()
