// `millrace connector verify` beside what else goes on: a database that rounds, other connectors, and new settings.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { HAS_SERVERS } from '@millrace/test-servers'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { KillableWorker } from '../../src/cluster/killable-worker.ts'
import { connect, type DatabaseName } from '../../src/databases/connection.ts'
import { FEW_PARTITIONS } from '../../src/databases/small-cluster.ts'
import { type Report, Scene } from '../../src/verify/scene.ts'
import { namesOf } from '../../src/verify/story.ts'

const stack = new AsyncDisposableStack()
let folder: string
let cluster: TestCluster
let worker: KillableWorker
let scene: Scene

beforeAll(async () => {
  if (!HAS_SERVERS) return
  folder = stack.adopt(mkdtempSync(join(tmpdir(), 'verify-')), (path) => rmSync(path, { recursive: true }))
  cluster = stack.use(await createTestCluster({ properties: FEW_PARTITIONS, timeoutMs: 30_000 }))
  worker = stack.adopt(await KillableWorker.create(folder), (one) => one.process.kill('SIGKILL'))
  await worker.configure({ bootstrap: cluster.bootstrap, isExact: false, sessionMs: 60_000 })
})
afterAll(() => stack.disposeAsync())

function useDatabase(name: DatabaseName): void {
  beforeAll(async () => {
    scene = await Scene.start(name, worker, cluster.bootstrap)
  })
  afterAll(async () => {
    for (const one of (await worker.ask('GET', '/connectors')) as string[])
      await worker.ask('DELETE', `/connectors/${one}`)
    await scene[Symbol.asyncDispose]()
  })
}

function begin(connector: string, query = ''): Promise<Response> {
  return fetch(`${scene.url}/connectors/${connector}/verify?${query}`, { method: 'POST' })
}

/** The error, or the differences and the reasons for what is not verified. */
async function findings(answer: Response | Promise<Response>): Promise<readonly string[]> {
  const line = (await (await answer).text()).trim().split('\n').at(-1) ?? ''
  const last = JSON.parse(line) as { readonly report: Report } | { readonly error: string }
  if ('error' in last) return [last.error]
  return last.report.tables.flatMap(({ differences, unverified }) => [
    ...namesOf(differences),
    ...unverified.map(({ reason }) => reason),
  ])
}

/** Stores rows, given as JSON, in the table with the name of their topic. */
async function sinkOf(topic: string, rows: readonly string[], more: Readonly<Record<string, string>> = {}) {
  await scene.client.admin.createTopic({ name: topic, partitions: 1 })
  await scene.client.producer().sendAll(rows.map((value) => ({ topic, value })))
  const key = { 'pk.mode': 'record_value', 'pk.fields': 'id', 'delete.enabled': 'false' }
  return scene.copy(topic, { topics: topic, 'table.name.format': '${topic}', ...key, ...more })
}

describe.skipIf(!HAS_SERVERS)('the verification of a sink', () => {
  useDatabase('postgres')

  it('tells long numbers in JSON apart', async () => {
    await scene.sql.query('CREATE TABLE posts (id int PRIMARY KEY, body jsonb)')
    const body = (last: number): string => `{"user": 123456789012345678${last}, "a": [1.50, 1E+20, 1e-7, -0.0, "1e0"]}`
    const sink = await sinkOf('posts', [JSON.stringify({ id: 1, body: body(1) })])
    expect(await findings(begin(sink))).toEqual([])
    await scene.sql.query(`UPDATE posts SET body = '${body(2)}'`)
    expect(await findings(begin(sink))).toEqual(['changed {"id":1} body'])
  })

  it('does not call a row surplus whose key the database has rounded', async () => {
    await scene.sql.query('CREATE TABLE readings (id timestamp(0) PRIMARY KEY)')
    const sink = await sinkOf('readings', ['{"id":"2024-02-12 10:11:12.7"}'], { 'insert.mode': 'insert' })
    expect(await findings(begin(sink))).toEqual([expect.stringContaining('id of the key has fewer digits')])
  })

  it('does not call a row changed whose array the database has rounded', async () => {
    await scene.sql.query('CREATE TABLE series (id int PRIMARY KEY, prices numeric(6, 2)[])')
    const many = Array.from({ length: 20 }, () => 1.005)
    const rows = [[1.005, 2], many, [1.5]].map((prices, id) => JSON.stringify({ id, prices }))
    const sink = await sinkOf('series', rows)
    const doubts = [expect.stringMatching(/rounded prices|own text/)]
    expect((await findings(begin(sink))).slice(0, 1)).toEqual(doubts)
    await scene.sql.query("UPDATE series SET prices = '{1.6}' WHERE id = 2")
    expect((await findings(begin(sink))).slice(0, 2)).toEqual(['changed {"id":2} prices', ...doubts])
  })

  it('does not call a row surplus whose record it has stored with another converter', async () => {
    await scene.sql.query('CREATE TABLE older (id int PRIMARY KEY)')
    const sink = await sinkOf('older', ['{"id":1}'])
    expect(await findings(begin(sink))).toEqual([])
    const config = (await worker.ask('GET', `/connectors/${sink}/config`)) as object
    const converter = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'true' }
    await worker.ask('PUT', `/connectors/${sink}/config`, { ...config, ...converter, 'errors.tolerance': 'all' })
    const schema = { type: 'struct', fields: [{ field: 'id', type: 'int32' }] }
    await scene.client.producer().sendAll([{ topic: 'older', value: JSON.stringify({ schema, payload: { id: 2 } }) }])
    expect(await findings(begin(sink))).toEqual([
      'the rows may come from records that cannot be read now',
      expect.stringContaining('offset 0 of partition 0'),
    ])
  })

  it('knows that SQLite makes floats of decimals', async () => {
    const file = join(folder, 'amounts.db')
    using database = new DatabaseSync(file, { timeout: 60_000 })
    database.exec('CREATE TABLE amounts (id int PRIMARY KEY, amount decimal(38, 18))')
    const amounts = ['1.123456789012345678', '0.00000001', '9007199254740993']
    const rows = amounts.map((amount, id) => JSON.stringify({ id, amount }))
    const sink = await sinkOf('amounts', rows, { 'connection.url': `jdbc:sqlite:${file}` })
    expect(await findings(begin(sink))).toEqual(['the database may have rounded amount (decimal(38, 18))'])
    database.exec('UPDATE amounts SET amount = amount - 1')
    expect(await findings(begin(sink))).toEqual([0, 1, 2].map((id) => `changed {"id":${id}} amount`))
  })
})

describe.skipIf(!HAS_SERVERS)('the verification of a source', () => {
  useDatabase('mariadb')

  it('repairs no topic of another connector that reads the same signals', async () => {
    for (const table of ['orders', 'items']) await scene.sql.query(`CREATE TABLE ${table} (id int PRIMARY KEY)`)
    await scene.sql.query('INSERT INTO orders VALUES (1)')
    const orders = await scene.capture('orders')
    const items = await scene.capture('items', { 'database.server.id': '77' })
    for (const sql of ['SET sql_log_bin = 0', 'DELETE FROM orders', 'SET sql_log_bin = 1']) await scene.sql.query(sql)
    expect(await findings(begin(orders, 'repair=true'))).toEqual([])
    // A verification waits for its connector.
    expect(await findings(begin(items))).toEqual([])
    const topics = await scene.client.admin.listTopics()
    expect(topics.map(({ name }) => name)).not.toContain(`${items}.${scene.schema}.orders`)
  })

  it('ends when its connector gets other settings', async () => {
    await scene.sql.query('CREATE TABLE moved (id int AUTO_INCREMENT PRIMARY KEY)')
    const own = { 'database.server.id': '78' }
    const source = await scene.capture('moved', own)
    const locker = await connect('mariadb', scene.server)
    onTestFinished(() => locker.close())
    await locker.query('LOCK TABLES moved WRITE')
    const answer = await begin(source)
    const route = { 'transforms.to.type': 'RegexRouter', 'transforms.to.regex': '.*moved' }
    await scene.capture('moved', { ...own, transforms: 'to', ...route, 'transforms.to.replacement': 'elsewhere' })
    const topicsAfterInsertion = async (): Promise<readonly string[]> => {
      await locker.query('INSERT INTO moved VALUES (NULL)')
      return (await scene.client.admin.listTopics()).map(({ name }) => name)
    }
    await expect.poll(topicsAfterInsertion, { timeout: 60_000 }).toContain('elsewhere')
    await locker.query('UNLOCK TABLES')
    expect(await findings(answer)).toEqual([expect.stringContaining('settings of the connector')])
  })
})
