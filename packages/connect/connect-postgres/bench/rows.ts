// How fast rows become records, and how much processor time each takes: TEST_SERVERS=… node packages/connect/connect-postgres/bench/rows.ts [ROWS]
import { runSource } from '@millrace/connect'
import { startServer } from '@millrace/test-servers'
import { Client } from 'pg'
import { postgres } from '../src/connector.ts'

const ROWS = Number(process.argv[2] ?? 200_000)

await using server = await startServer('postgres')
const { HOST = '', PORT = '', USER = '', PASSWORD = '', DATABASE = '', URL: url = '' } = server.settings
const sql = new Client({ connectionString: url })
await sql.connect()
const insert = async (from: number): Promise<void> =>
  void (await sql.query(
    `INSERT INTO orders SELECT n, 'customer ' || n, n * 1.25, now(), n % 2 = 0, repeat('x', 40) FROM generate_series(${from}, ${from + ROWS - 1}) AS n`,
  ))
await sql.query(
  'CREATE TABLE orders (id bigint PRIMARY KEY, customer text, total numeric(12, 2), at timestamptz, paid boolean, note text)',
)
await insert(1)

const properties = {
  'topic.prefix': 'bench',
  'database.hostname': HOST,
  'database.port': PORT,
  'database.user': USER,
  'database.password': PASSWORD,
  'database.dbname': DATABASE,
}
await using run = await runSource(postgres, properties)

async function measure(what: string): Promise<void> {
  const [start, before] = [performance.now(), process.cpuUsage()]
  for (let left = ROWS; left > 0; left -= 1_000) await run.take(Math.min(left, 1_000), 120_000)
  const { user, system } = process.cpuUsage(before)
  const seconds = (performance.now() - start) / 1000
  const each = ((user + system) / ROWS).toFixed(1)
  process.stdout.write(`${what}: ${Math.round(ROWS / seconds)} rows a second, ${each} µs of processor time a row\n`)
}

await measure('snapshot')
await insert(ROWS + 1)
await measure('log')
await sql.end()
