// Measures how fast the outbox relay drains a backlog, 6 ms from PostgreSQL and 10 ms from three nodes. Takes a
// minute, and needs PostgreSQL or Docker.
import { setTimeout as sleep } from 'node:timers/promises'
import { type Client, createClient } from '@millrace/client'
import { freePorts } from '@millrace/testing'
import { Pool } from 'pg'
import { startDatabase } from '../../../../examples/shop/src/run/database.ts'
import { startDelayProxy } from '../../harness/cluster/delay-proxy.ts'
import { benchmark } from '../../harness/report/benchmark.ts'
import { startDistantCluster } from './cluster.ts'

const WARM_UP_ROWS = 20_000
/** Rows of 200 bytes, with 1,000 skewed keys. */
const INSERT = `INSERT INTO outbox (topic, key, value)
  SELECT 'events', floor(1000 * random() ^ 3)::text::bytea, rpad(n::text, 200, md5(n::text))::bytea
  FROM generate_series(1, $1) n`

const USAGE = 'npm run bench -- outbox-rate [--rows 200000]'
const options = benchmark(USAGE, { rows: '200000' })
const { say, whole } = options

/** Resolves with the milliseconds from the commit of the rows until the table is empty. */
async function drain(pool: Pool, rows: number): Promise<number> {
  await pool.query(INSERT, [rows])
  const startMs = performance.now()
  while ((await pool.query('SELECT FROM outbox ORDER BY id DESC LIMIT 1')).rowCount === 1) {
    if (performance.now() - startMs > 60_000 + rows) throw new Error('The relay did not empty the table.')
    await sleep(50)
  }
  return performance.now() - startMs
}

async function measure(client: Client, database: Pool): Promise<boolean> {
  const rows = whole('rows', 1)
  await client.admin.createTopic({ name: 'events', partitions: 6, replicationFactor: 3 })
  await using outbox = client.outbox({ name: 'bench-outbox', database })
  await database.query(outbox.schema)
  void outbox.run()
  await drain(database, WARM_UP_ROWS)
  const rowsPerSecond = Math.round((1_000 * rows) / (await drain(database, rows)))
  const startMs = performance.now()
  for (let at = 0; at < 100; at++) await database.query('SELECT')
  const roundTripMs = Math.round((performance.now() - startMs) / 10) / 10
  let records = -WARM_UP_ROWS
  for await (const batch of client.consumer({ assign: [{ topic: 'events' }], until: 'end' }).batches())
    records += batch.length
  say(`${rows} rows became ${records} records`)
  const add = options.record('outbox', 'Measure')
  add('Rows published', 'Result', rowsPerSecond, '/s')
  add('Round trip to the database', 'Result', roundTripMs, 'ms')
  return records === rows
}

async function main(): Promise<boolean> {
  await using stack = new AsyncDisposableStack()
  const url = new URL(stack.adopt(await startDatabase(), (server) => server.close()).url)
  const [port = 0] = await freePorts(1)
  stack.use(await startDelayProxy({ host: url.hostname, routes: [{ port, target: Number(url.port) }], oneWayMs: 3 }))
  url.port = String(port)
  const database = stack.adopt(new Pool({ connectionString: url.href }), (pool) => pool.end())
  // The proxy may end before the connections have closed.
  database.on('error', () => undefined)
  const { far } = stack.use(await startDistantCluster())
  return await measure(stack.use(createClient({ bootstrap: far })), database)
}

await options.finish(await main())
