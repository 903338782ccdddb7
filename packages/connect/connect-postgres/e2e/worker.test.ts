// Tests the repairs that depend on what a real worker and a real topic record.
import type { Worker } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ask, create, startCluster, startTestWorker } from '../../connect/test/workers.ts'
import { postgres } from '../src/index.ts'
import { createDatabase, type Database, startServer } from './databases.ts'

const WAIT = { timeout: 60_000 }
const CONVERTERS = {
  'key.converter': 'JsonConverter',
  'key.converter.schemas.enable': 'false',
  'value.converter': 'JsonConverter',
  'value.converter.schemas.enable': 'false',
}
const FLAT = { transforms: 'flat', 'transforms.flat.type': 'io.debezium.transforms.ExtractNewRecordState' }

describe.skipIf(!HAS_SERVERS)('in a worker', () => {
  const stack = new AsyncDisposableStack()
  let server: TestServer
  let cluster: Awaited<ReturnType<typeof startCluster>>
  let worker: Worker
  beforeAll(async () => {
    server = stack.use(await startServer('postgres'))
    cluster = stack.use(await startCluster())
    worker = stack.use(await startTestWorker(cluster, { connectors: [postgres], properties: CONVERTERS }))
  })
  afterAll(() => stack.disposeAsync())

  /** Captures a table with the keys 1 and 2 into the topic `NAME.public.items`. */
  async function capture(name: string, settings: Readonly<Record<string, string>> = {}): Promise<Database> {
    const database = await createDatabase(
      server,
      'CREATE TABLE items (id int PRIMARY KEY); INSERT INTO items VALUES (1), (2)',
    )
    await cluster.client.admin.createTopic({ name: `${name}.public.items`, partitions: 1 })
    await create(worker, name, {
      ...database.properties,
      'connector.class': 'postgres',
      'topic.prefix': name,
      ...settings,
    })
    await expect.poll(() => status(name), WAIT).toContain('reading changes')
    return database
  }

  async function status(name: string): Promise<string> {
    return JSON.stringify(await ask(worker, 'GET', `/connectors/${name}/status`))
  }

  async function keys(name: string): Promise<readonly number[]> {
    const last = new Map((await cluster.records(`${name}.public.items`)).map(({ key, value }) => [key, value]))
    return [...last].flatMap(([key, value]) => (value === null ? [] : (JSON.parse(key ?? '') as { id: number }).id))
  }

  it.each([
    ['events', {}],
    ['rows', FLAT],
  ])('a repair of %s deletes the keys of other writers only on request', async (name, settings) => {
    await using database = await capture(name, settings)
    const event = (id: number, db: string | undefined) => ({
      topic: `${name}.public.items`,
      key: JSON.stringify({ id }),
      value: JSON.stringify({ op: 'c', after: { id }, source: { name, db } }),
    })
    const db = database.properties['database.dbname']
    await cluster.client.producer().sendAll([
      // An earlier release of this connector, another database, and this configuration in another Connect cluster.
      event(3, db),
      event(4, 'other'),
      { ...event(5, db), headers: [{ key: '__connect.writer', value: `other/${name}` }] },
    ])
    await database.sql.query('TRUNCATE items')
    await expect.poll(() => status(name), WAIT).toContain('another writer may own 2 keys that the table lacks')
    await expect.poll(() => keys(name), WAIT).toEqual([4, 5])
    await (await fetch(`${worker.url}/connectors/${name}/verify?repair=true`, { method: 'POST' })).text()
    expect(await keys(name)).toEqual([])
    await expect.poll(() => status(name), WAIT).not.toContain('warning')
    await ask(worker, 'DELETE', `/connectors/${name}`)
  })

  it('a repair does not report success if retention has removed keys', async () => {
    await using database = await capture('old')
    await cluster.client.admin.deleteRecords('old.public.items', 0, 1)
    await database.sql.query('TRUNCATE items')
    await expect.poll(() => status('old'), WAIT).toContain('retention has deleted records, so sinks may keep rows')
    await ask(worker, 'DELETE', '/connectors/old')
  })

  it('a row that is deleted around a reset of the offsets and the slot leaves the topic', async () => {
    await using database = await capture('reset')
    await ask(worker, 'PUT', '/connectors/reset/stop')
    await expect.poll(() => ask(worker, 'DELETE', '/connectors/reset/offsets'), WAIT).toMatchObject({ status: 200 })
    const drop =
      'SELECT pg_drop_replication_slot(slot_name) FROM pg_replication_slots WHERE NOT active AND database = $1'
    await expect
      .poll(async () => (await database.sql.query(drop, [database.properties['database.dbname']])).rowCount, WAIT)
      .toBe(1)
    await database.sql.query('DELETE FROM items WHERE id = 1')
    await ask(worker, 'PUT', '/connectors/reset/resume')
    await expect.poll(() => keys('reset'), WAIT).toEqual([2])
    const offsets = async (): Promise<string> => JSON.stringify(await ask(worker, 'GET', '/connectors/reset/offsets'))
    await expect.poll(offsets, WAIT).not.toMatch(/was_reset|stale_table/)
    expect(await offsets()).toContain('"offset":{"exact_types":true}')
    await ask(worker, 'DELETE', '/connectors/reset')
  })
})
