// Limits that PostgreSQL has since versions 17 and 18. Other tests of the connector run on version 15.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createTestCluster } from '@millrace/testing'
import { Client } from 'pg'
import { expect, it } from 'vitest'
import { CAN_INSTALL, startInstalled } from '../../src/every-column/installed-server.ts'
import { KillableWorker } from '../../src/cluster/killable-worker.ts'

const SESSION_MS = 30_000

it.skipIf(!CAN_INSTALL)('a snapshot takes longer than PostgreSQL 18 allows programs and idle slots', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'long-snapshots-'))
  await using stack = new AsyncDisposableStack()
  stack.defer(() => rmSync(folder, { recursive: true }))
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
  await sql.query("ALTER SYSTEM SET idle_replication_slot_timeout = '5s'")
  await sql.query('SELECT pg_reload_conf()')

  const cluster = stack.use(await createTestCluster({ nodes: 1 }))
  const worker = await KillableWorker.create(folder)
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
    'snapshot.select.statement.overrides.public.orders': 'SELECT * FROM orders WHERE pg_sleep(3) IS NOT NULL',
  })
  const changes = async (): Promise<readonly string[]> => {
    // It is then that PostgreSQL gives up slots.
    await sql.query('CHECKPOINT')
    const found: string[] = []
    const assign = [{ topic: 'long.public.orders' }]
    for await (const { value } of cluster.client.consumer({ assign, until: 'end' })) {
      const { op, after } = JSON.parse(Buffer.from(value ?? []).toString()) as { op: string; after: { id: number } }
      found.push(`${op} ${after.id}`)
    }
    return found
  }
  const rows = ['r 1', 'r 2', 'r 3', 'r 4', 'r 5']
  await expect.poll(() => changes().catch(() => []), { interval: 500 }).toEqual(rows)
  await sql.query('INSERT INTO orders VALUES (6)')
  await expect.poll(changes).toEqual([...rows, 'c 6'])
})
