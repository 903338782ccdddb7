// Measures the sink's rows per second for four tables with unique indexes and foreign keys, with 5 ms of latency to the
// database. Requires `npm run setup -- servers`.
// Usage: node bench/constraints.ts [postgres|mysql|mariadb] [ROWS] [--json]
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Server } from 'node:net'
import { parseArgs } from 'node:util'
import { runSink } from '@millrace/connect'
import { startServer } from '@millrace/test-servers'
import { parseConnectionUrl } from '../src/database/connection-url.ts'
import type { Database } from '../src/database/database.ts'
import { Session } from '../src/database/session.ts'
import { jdbcSink } from '../src/index.ts'
import { Shop, SHOP_TABLES } from '../test/suites/shop.ts'

const ROUND_TRIP_MS = 5

const { values, positionals } = parseArgs({ options: { json: { type: 'boolean' } }, allowPositionals: true })
const [name = 'postgres', rows = '60000'] = positionals
if (name !== 'postgres' && name !== 'mysql' && name !== 'mariadb') throw new Error('Name postgres, mysql or mariadb.')

/** Forwards connections, and delays each request by a round trip. */
async function startProxy(host: string, port: number): Promise<Server> {
  const proxy = createServer({ noDelay: true }, (client) => {
    const upstream = connect({ host, port, noDelay: true })
    client.on('data', (bytes) => setTimeout(() => upstream.write(bytes), ROUND_TRIP_MS))
    client.on('close', () => upstream.destroy()).on('error', () => upstream.destroy())
    upstream.on('error', () => client.destroy()).pipe(client)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return proxy
}

async function checkRows(database: Database, shop: Shop): Promise<void> {
  for (const table of SHOP_TABLES) {
    const expected = [...shop.rows[table].values()].reduce((sum, { amount }) => sum + Number(amount), 0)
    for await (const [row] of database.read({ sql: `SELECT SUM(amount) FROM ${table}`, columns: [], pageRows: 2 }))
      if (Number(row?.[0]) !== expected) throw new Error(`The table ${table} differs from its records.`)
  }
}

await using server = await startServer(name)
const { HOST = '', PORT, USER, PASSWORD, DATABASE } = server.settings
const proxy = await startProxy(HOST, Number(PORT))
const { port } = proxy.unref().address() as AddressInfo
const url = `jdbc:${name === 'postgres' ? 'postgresql' : name}://127.0.0.1:${port}/${DATABASE}?user=${USER}&password=${PASSWORD}`
const session = new Session(parseConnectionUrl(url))
const database = await session.open()
const shop = new Shop('')
for (const sql of shop.definitions) await database.execute(sql)
for (let order = 0; shop.records.length < Number(rows); order++) {
  shop.sell(order)
  if (order % 20 === 19) shop.delete('orders', order - 5)
}

await using run = await runSink(jdbcSink, {
  'connection.url': url,
  'insert.mode': 'upsert',
  'pk.mode': 'record_key',
  'delete.enabled': 'true',
})
process.stderr.write(`writing ${shop.records.length} changes to ${name}\n`)
const startMs = performance.now()
await run.put(shop.records)
const rowsPerSecond = Math.round(shop.records.length / ((performance.now() - startMs) / 1_000))
await checkRows(database, shop)
await session.close()
process.stdout.write(
  `${values.json ? JSON.stringify({ database: name, rowsPerSecond }) : `${name}: ${rowsPerSecond} rows/s`}\n`,
)
