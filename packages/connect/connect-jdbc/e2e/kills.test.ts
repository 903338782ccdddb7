// Kills workers and databases at random moments, then checks that tables and topics match, for both sink and source.
import type { ChildProcess } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HAS_SERVERS, startServer, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import { Client } from 'pg'
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest'
import { endSessions } from '../../connect/e2e/sessions.ts'
import { type Draw, drawOf } from '../../connect/test/draw.ts'
import { configure, startCluster, startWorkerProcess, type WorkerProcess } from '../../connect/test/workers.ts'

const PLUGIN = fileURLToPath(new URL('../src/index.ts', import.meta.url))
const ROUNDS = 4 * inject('depth')
const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)

describe.skipIf(!HAS_SERVERS)('while the worker and the database are killed', () => {
  let cluster: TestCluster
  let server: TestServer
  let child: ChildProcess | null = null
  let worker: WorkerProcess
  beforeAll(async () => {
    ;[cluster, server] = await Promise.all([startCluster(), startServer('postgres')])
  })
  afterAll(async () => {
    child?.kill('SIGKILL')
    await cluster?.close()
    await server?.[Symbol.asyncDispose]()
  })

  async function startWorker(group: string): Promise<WorkerProcess> {
    const properties = {
      'group.id': group,
      'session.timeout.ms': '15000',
      'exactly.once.source.support': 'enabled',
      'value.converter': 'JsonConverter',
      'value.converter.schemas.enable': 'false',
      'plugin.path': PLUGIN,
    }
    worker = await startWorkerProcess(cluster, properties, (started) => (child = started))
    return worker
  }

  /** Kills either the worker or the database during a write, then restarts the killed process. */
  async function killOne(group: string, draw: Draw, writing: Promise<unknown>): Promise<void> {
    const isWorker = draw(1, 5) <= 2
    await sleep(draw(0, 300))
    if (isWorker) await worker.kill()
    else await server.kill()
    await writing
    if (!isWorker) return server.start()
    await endSessions(cluster)
    await startWorker(group)
  }

  async function query(sql: string): Promise<readonly Readonly<Record<string, unknown>>[]> {
    const client = new Client({ connectionString: server.settings['URL'] as string })
    // Ignore connection errors: the test kills the server while connections are open.
    client.on('error', () => undefined)
    await client.connect()
    try {
      return (await client.query<Record<string, unknown>>(sql)).rows
    } finally {
      await client.end()
    }
  }

  it(`a sink has the rows of the topic in the end (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    await cluster.client.admin.createTopic({ name: 'rows', partitions: 2 })
    await query('CREATE TABLE rows (id INTEGER PRIMARY KEY, version INTEGER NOT NULL)')
    const expected = new Map<number, number>()
    const producer = cluster.client.producer()
    let version = 0
    const write = async (count: number): Promise<void> => {
      const records = Array.from({ length: count }, () => {
        const [id, isDeletion] = [draw(0, 199), draw(1, 4) === 1]
        version++
        if (isDeletion) expected.delete(id)
        else expected.set(id, version)
        return { topic: 'rows', key: String(id), value: isDeletion ? null : JSON.stringify({ version }) }
      })
      await producer.sendAll(records)
    }
    const { URL: url = '' } = server.settings
    const config = {
      'connector.class': 'io.confluent.connect.jdbc.JdbcSinkConnector',
      topics: 'rows',
      'tasks.max': '2',
      'connection.url': url,
      'insert.mode': 'upsert',
      'pk.mode': 'record_key',
      'pk.fields': 'id',
      'delete.enabled': 'true',
      'batch.size': '100',
      'retry.backoff.ms': '100',
      'max.retries': '100',
    }
    await configure(await startWorker('sink'), 'rows', config)
    await write(500)
    await expect.poll(async () => (await query('SELECT count(*)::int AS n FROM rows'))[0]?.['n']).toBeGreaterThan(0)

    for (let round = 0; round < ROUNDS; round++) await killOne('sink', draw, write(draw(100, 3_000)))

    await write(1)
    const rows = [...expected].map(([id, of]) => ({ id, version: of })).toSorted((one, other) => one.id - other.id)
    await expect.poll(() => query('SELECT * FROM rows ORDER BY id'), { timeout: 120_000, interval: 300 }).toEqual(rows)
    await worker.kill()
  })

  it(`a source writes each row once and in order (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    await cluster.client.admin.createTopic({ name: 'events', partitions: 1 })
    await query('CREATE TABLE events (id SERIAL PRIMARY KEY, note TEXT)')
    const insert = (count: number): Promise<unknown> =>
      query(`INSERT INTO events (note) SELECT 'x' FROM generate_series(1, ${count})`)
    /** Inserts rows `times` times, or until the database is killed. */
    const insertOften = async (times: number): Promise<void> => {
      for (let time = 0; time < times; time++) await insert(draw(1, 300))
    }
    await insert(5_000)
    const { URL: url = '' } = server.settings
    await configure(await startWorker('source'), 'events', {
      'connector.class': 'io.confluent.connect.jdbc.JdbcSourceConnector',
      'connection.url': url,
      'table.whitelist': 'events',
      mode: 'incrementing',
      'topic.prefix': '',
      'poll.interval.ms': '20',
      'batch.max.rows': '100',
      'exactly.once.support': 'required',
    })
    const written = async (): Promise<readonly unknown[]> => {
      const ids: unknown[] = []
      for await (const { value } of cluster.client.consumer({ assign: [{ topic: 'events' }], until: 'end' }))
        ids.push((JSON.parse(Buffer.from(value ?? []).toString()) as { readonly id: number }).id)
      return ids
    }
    for (let round = 0; round < ROUNDS; round++)
      await killOne(
        'source',
        draw,
        insertOften(draw(5, 30)).catch(() => undefined),
      )

    await insert(1)
    const ids = (await query('SELECT id FROM events ORDER BY id')).map(({ id }) => id)
    await expect.poll(async () => (await written()).at(-1), { timeout: 120_000, interval: 300 }).toBe(ids.at(-1))
    expect(await written()).toEqual(ids)
    await worker.kill()
  })
})
