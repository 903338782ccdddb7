// Kills workers and the database at random moments, then checks that each change is in its topic exactly once, in
// order.
import type { ChildProcess } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import type { TestCluster } from '@millrace/testing'
import type { Client } from 'pg'
import { afterAll, beforeAll, expect, inject, it } from 'vitest'
import { endSessions } from '../../connect/e2e/sessions.ts'
import { type Draw, drawOf } from '../../connect/test/draw.ts'
import { configure, startCluster, startWorkerProcess, type WorkerProcess } from '../../connect/test/workers.ts'
import { connectTo, createDatabase, startServer } from './databases.ts'

const PLUGIN = fileURLToPath(new URL('../src/index.ts', import.meta.url))
const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const KILLS = 1 + 2 * inject('depth')

/** A signal that requests an incremental snapshot of the first rows. */
const AGAIN = `INSERT INTO signals VALUES ('again', 'execute-snapshot', '{"data-collections": ["public.steps"],
  "additional-conditions": [{"data-collection": "public.steps", "filter": "id < 0"}]}')`

interface Change {
  readonly op: string
  readonly source: { readonly snapshot: string }
  readonly before: Readonly<Record<string, number>> | null
  readonly after: Readonly<Record<string, number>> | null
}

let cluster: TestCluster
let server: TestServer
const children = new Set<ChildProcess>()
const directory = mkdtempSync(join(tmpdir(), 'postgres-kills-'))
beforeAll(async () => {
  if (!HAS_SERVERS) return
  server = await startServer('postgres')
  cluster = await startCluster()
})
afterAll(async () => {
  for (const child of children) child.kill('SIGKILL')
  if (HAS_SERVERS) await Promise.all([cluster.close(), server[Symbol.asyncDispose]()])
  rmSync(directory, { recursive: true })
})

function startWorker(group: string): Promise<WorkerProcess> {
  const properties = {
    'group.id': group,
    'session.timeout.ms': '15000',
    'exactly.once.source.support': 'enabled',
    'key.converter': 'JsonConverter',
    'value.converter': 'JsonConverter',
    'value.converter.schemas.enable': 'false',
    'plugin.path': PLUGIN,
  }
  return startWorkerProcess(cluster, properties, (child) => children.add(child))
}

async function changesOf(topic: string): Promise<readonly Change[]> {
  const changes: Change[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end' }))
    if (value !== null) changes.push(JSON.parse(Buffer.from(value).toString()) as Change)
  return changes
}

it.skipIf(!HAS_SERVERS)(`kills lose no change, repeat none and keep their order (MILLRACE_SEED=${SEED})`, async () => {
  await using database = await createDatabase(
    server,
    `CREATE TABLE signals (id text PRIMARY KEY, type text, data text);
     CREATE TABLE steps (id integer PRIMARY KEY, part integer); CREATE TABLE sums (id integer PRIMARY KEY, sum integer);
     INSERT INTO steps SELECT -n, 0 FROM generate_series(1, 3000) AS n; INSERT INTO sums VALUES (1, 0)`,
  )
  const { properties } = database
  for (const name of ['steps', 'sums'])
    await cluster.client.admin.createTopic({ name: `t.public.${name}`, partitions: 1 })
  const draw = drawOf(SEED)
  const writer = new Writer(() => connectTo(server, properties['database.dbname']), draw)
  let worker = await startWorker('kills')
  await configure(worker, 'changes', {
    'connector.class': 'postgres',
    ...properties,
    'exactly.once.support': 'required',
    'signal.data.collection': 'public.signals',
    'incremental.snapshot.chunk.size': '200',
  })
  const writing = writer.run()
  const logged = async (): Promise<readonly unknown[]> =>
    (await changesOf('t.public.steps')).filter(({ op }) => op === 'c').map(({ after }) => after?.['id'])
  const untilLogged = async (): Promise<void> => {
    while ((await logged()).length === 0) await sleep(500)
  }
  for (let kill = 0; kill < KILLS; kill++) {
    // Only the first kill may interrupt the snapshot, so wait for streaming to start before the second kill.
    if (kill === 1) await untilLogged()
    if (kill === 1) await database.sql.query(AGAIN)
    await sleep(draw(0, 3_000))
    if (kill % 2 === 0) {
      await worker.kill()
      await endSessions(cluster)
      worker = await startWorker('kills')
    } else {
      await server.kill()
      await server.start()
    }
  }
  writer.isEnding = true
  await writing
  const sql = await connectTo(server, properties['database.dbname'])
  const { rows: steps } = await sql.query<{ id: number }>('SELECT id FROM steps WHERE id > 0 ORDER BY id')
  const { rows: sums } = await sql.query<{ sum: number }>('SELECT sum FROM sums')
  await sql.end()
  const expected = steps.map(({ id }) => id)
  await expect.poll(async () => (await logged()).at(-1), { timeout: 120_000, interval: 500 }).toBe(expected.at(-1))
  const changes = await logged()
  expect(changes).toEqual(expected.slice(expected.length - changes.length))
  const again = async (): Promise<readonly unknown[]> =>
    (await changesOf('t.public.steps'))
      .filter(({ source }) => source.snapshot === 'incremental')
      .map(({ after }) => after?.['id'])
  const old = Array.from({ length: 3000 }, (_, at) => at - 3000)
  await expect.poll(again, { timeout: 120_000, interval: 500 }).toEqual(old)
  const rows = new Set((await changesOf('t.public.steps')).map(({ after }) => after?.['id']))
  expect(rows.size).toBe(expected.length + 3000)
  const last = (await changesOf('t.public.sums')).at(-1)
  expect(last?.after?.['sum']).toBe(sums[0]?.sum)
  await worker.kill()
})

it.skipIf(!HAS_SERVERS)('five sinks keep running while another sink fails', async () => {
  await using database = await createDatabase(
    server,
    'CREATE TABLE items (id integer PRIMARY KEY); INSERT INTO items VALUES (1)',
  )
  const worker = await startWorker('sinks')
  await configure(worker, 'source', {
    'connector.class': 'postgres',
    ...database.properties,
    'topic.prefix': 'six',
  })
  const names = Array.from({ length: 6 }, (_, at) => `sink-${at}`)
  for (const [at, name] of names.entries()) {
    const file = join(directory, at === 5 ? 'no/such/folder' : '', name)
    await configure(worker, name, { 'connector.class': 'file-sink', topics: 'six.public.items', file })
  }
  await database.sql.query('INSERT INTO items VALUES (2)')
  const lines = (name: string): number =>
    readFileSync(join(directory, name), { flag: 'a+' }).toString().split('\n').length - 1
  for (const name of names.slice(0, 5)) await expect.poll(() => lines(name)).toBe(2)
  const taskOfLast = async (): Promise<string> => (await fetch(`${worker.url}/connectors/sink-5/status`)).text()
  await expect.poll(taskOfLast).toContain('no such file or directory')
  await worker.kill()
})

/** Writes transactions of random size, and resumes after the database restarts. */
class Writer {
  isEnding = false
  private readonly connect: () => Promise<Client>
  private readonly draw: Draw

  constructor(connect: () => Promise<Client>, draw: Draw) {
    this.connect = connect
    this.draw = draw
  }

  async run(): Promise<void> {
    while (!this.isEnding) {
      const sql = await this.connect().catch(() => null)
      if (sql === null) await sleep(50)
      else await this.write(sql).catch(() => undefined)
      await sql?.end().catch(() => undefined)
    }
  }

  private async write(sql: Client): Promise<void> {
    const { rows } = await sql.query<{ last: number }>('SELECT greatest(max(id), 0) AS last FROM steps')
    for (let last = rows[0]?.last ?? 0; !this.isEnding;) {
      const size = this.draw(1, 30)
      const first = last + 1
      last += size
      await sql.query(
        `BEGIN; INSERT INTO steps SELECT n, ${size} FROM generate_series(${first}, ${last}) AS n; UPDATE sums SET sum = sum + ${size}; COMMIT`,
      )
      await sleep(this.draw(0, 100))
    }
  }
}
