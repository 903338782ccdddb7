// Measures the JDBC sink's rows per second for four tables with unique indexes and foreign keys, 6 ms from the
// database. Requires `npm run setup -- servers`.
import { runSink } from '@millrace/connect'
import { startServer } from '@millrace/test-servers'
import { startDelayProxy } from '../../../../test-e2e/src/harness/cluster/delay-proxy.ts'
import { benchmark } from '../../../../test-e2e/src/harness/report/benchmark.ts'
import { freePorts } from '../../../node/testing/src/ports.ts'
import { parseConnectionUrl } from '../src/database/connection-url.ts'
import type { Database } from '../src/database/database.ts'
import { Session } from '../src/database/session.ts'
import { jdbcSink } from '../src/index.ts'
import { Shop, SHOP_TABLES } from '../test/suites/shop.ts'

const USAGE = 'npm run bench -- constraints [--database postgres|mysql|mariadb] [--rows 60000]'
const options = benchmark(USAGE, { database: 'postgres', rows: '60000' })
const DATABASES = ['postgres', 'mysql', 'mariadb'] as const
const [name = 'postgres'] = options.some('database', DATABASES)
const rows = options.whole('rows', 1)

async function checkRows(database: Database, shop: Shop): Promise<void> {
  for (const table of SHOP_TABLES) {
    const expected = [...shop.rows[table].values()].reduce((sum, { amount }) => sum + Number(amount), 0)
    for await (const [row] of database.read({ sql: `SELECT SUM(amount) FROM ${table}`, columns: [], pageRows: 2 }))
      if (Number(row?.[0]) !== expected) throw new Error(`The table ${table} differs from its records.`)
  }
}

async function measure(): Promise<void> {
  await using stack = new AsyncDisposableStack()
  const server = stack.use(await startServer(name))
  const { HOST = '', PORT, USER, PASSWORD, DATABASE } = server.settings
  const [port = 0] = await freePorts(1)
  stack.use(await startDelayProxy({ host: HOST, routes: [{ port, target: Number(PORT) }], oneWayMs: 3 }))
  const url = `jdbc:${name === 'postgres' ? 'postgresql' : name}://127.0.0.1:${port}/${DATABASE}?user=${USER}&password=${PASSWORD}`
  const session = new Session(parseConnectionUrl(url))
  const database = await session.open()
  const shop = new Shop('')
  for (const sql of shop.definitions) await database.execute(sql)
  for (let order = 0; shop.records.length < rows; order++) {
    shop.sell(order)
    if (order % 20 === 19) shop.delete('orders', order - 5)
  }

  await using run = await runSink(jdbcSink, {
    'connection.url': url,
    'insert.mode': 'upsert',
    'pk.mode': 'record_key',
    'delete.enabled': 'true',
  })
  options.say(`Writing ${shop.records.length} changes to ${name}`)
  const startMs = performance.now()
  await run.put(shop.records)
  const rowsPerSecond = Math.round(shop.records.length / ((performance.now() - startMs) / 1_000))
  await checkRows(database, shop)
  await session.close()
  options.record('jdbc-sink', 'Database')(name, 'Rows', rowsPerSecond, '/s')
}

await measure()
await options.finish()
