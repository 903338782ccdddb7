// Tests timeouts that were added in PostgreSQL 17 and 18. The connector's other tests run on version 15.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Client } from 'pg'
import { expect, it } from 'vitest'
import { startSmallCluster } from '../../src/harness/databases/small-cluster.ts'
import { CAN_INSTALL, startInstalled } from '../../src/harness/every-column/installed-server.ts'
import { KillableWorker } from '../../src/harness/cluster/killable-worker.ts'

const SESSION_MS = 30_000
/**
 * The idle timeout of the replication slot. The connector uses its slot every two to three seconds, so this is just
 * long enough.
 */
const IDLE_LIMIT = '5s'
const WAITING = "SELECT pid FROM pg_locks WHERE locktype = 'advisory' AND NOT granted"

it.skipIf(!CAN_INSTALL)("a snapshot outlasts PostgreSQL 18's timeouts for clients and idle slots", async () => {
  const directory = mkdtempSync(join(tmpdir(), 'long-snapshots-'))
  await using stack = new AsyncDisposableStack()
  stack.defer(() => rmSync(directory, { recursive: true }))
  const { settings } = stack.use(await startInstalled('postgresql=18'))
  const {
    HOST: host = '',
    PORT: port = '',
    USER: user = '',
    PASSWORD: password = '',
    DATABASE: database = '',
  } = settings
  const sql = stack.adopt(new Client({ host, port: Number(port), user, password, database }), (client) => client.end())
  await sql.connect()
  await sql.query('CREATE TABLE orders (id integer PRIMARY KEY)')
  await sql.query('INSERT INTO orders SELECT generate_series(1, 5)')
  await sql.query(`ALTER DATABASE ${database} SET transaction_timeout = '1s'`)
  await sql.query(`ALTER SYSTEM SET idle_replication_slot_timeout = '${IDLE_LIMIT}'`)
  await sql.query('SELECT pg_reload_conf()')
  // The snapshot lasts until the test gives up this lock.
  await sql.query('SELECT pg_advisory_lock(1)')

  const cluster = stack.use(await startSmallCluster())
  const worker = await KillableWorker.create(directory)
  stack.defer(() => worker.process.kill('SIGTERM'))
  await worker.configure({ bootstrap: cluster.bootstrap, isExact: false, sessionMs: SESSION_MS })
  await worker.ask('PUT', '/connectors/orders/config', {
    'connector.class': 'postgres',
    'database.hostname': host,
    'database.port': port,
    'database.user': user,
    'database.password': password,
    'database.dbname': database,
    'topic.prefix': 'long',
    'snapshot.select.statement.overrides': 'public.orders',
    'snapshot.select.statement.overrides.public.orders':
      'SELECT * FROM orders WHERE pg_advisory_lock_shared(1) IS NOT NULL',
  })
  const waiting = async (): Promise<readonly unknown[]> => (await sql.query<object>(WAITING)).rows
  await expect.poll(waiting).toHaveLength(1)
  const snapshot = await waiting()
  const { rows: limits } = await sql.query<{ end: Date }>(`SELECT now() + interval '${IDLE_LIMIT}' AS end`)
  const usedLater = async (): Promise<unknown> =>
    (await sql.query('SELECT FROM pg_replication_slots WHERE inactive_since > $1', [limits[0]?.end])).rowCount
  await expect.poll(usedLater).toBe(1)
  // Force a checkpoint, which is when PostgreSQL invalidates idle slots.
  await sql.query('CHECKPOINT')
  expect(await waiting()).toEqual(snapshot)
  await sql.query('SELECT pg_advisory_unlock(1)')

  const changes = async (): Promise<readonly string[]> => {
    const found: string[] = []
    const assign = [{ topic: 'long.public.orders' }]
    for await (const { value } of cluster.client.consumer({ assign, until: 'end' })) {
      const { op, after } = JSON.parse(Buffer.from(value ?? []).toString()) as { op: string; after: { id: number } }
      found.push(`${op} ${after.id}`)
    }
    return found
  }
  const rows = ['r 1', 'r 2', 'r 3', 'r 4', 'r 5']
  await expect.poll(() => changes().catch(() => []), { interval: 200 }).toEqual(rows)
  await sql.query('INSERT INTO orders VALUES (6)')
  await expect.poll(changes).toEqual([...rows, 'c 6'])
})
