// Tests `millrace connector verify` with a database that rounds values, with other connectors, and during
// reconfiguration.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { DatabaseSync } from 'node:sqlite'
import { HAS_SERVERS } from '@millrace/test-servers'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { KillableWorker } from '../../src/harness/cluster/killable-worker.ts'
import { connect, type DatabaseName } from '../../src/harness/databases/connection.ts'
import { FEW_PARTITIONS } from '../../src/harness/databases/small-cluster.ts'
import { type Report, Fixture } from '../../src/features/verify/scene.ts'
import { namesOf } from '../../src/features/verify/scenario.ts'

const stack = new AsyncDisposableStack()
let directory: string
let cluster: TestCluster
let worker: KillableWorker
let fixture: Fixture

beforeAll(async () => {
  if (!HAS_SERVERS) return
  directory = stack.adopt(mkdtempSync(join(tmpdir(), 'verify-')), (path) => rmSync(path, { recursive: true }))
  cluster = stack.use(await createTestCluster({ properties: FEW_PARTITIONS, timeoutMs: 30_000 }))
  worker = stack.adopt(await KillableWorker.create(directory), (resource) => resource.process.kill('SIGKILL'))
  await worker.configure({ bootstrap: cluster.bootstrap, isExact: false, sessionMs: 60_000 })
})
afterAll(() => stack.disposeAsync())

function useDatabase(name: DatabaseName): void {
  beforeAll(async () => {
    fixture = await Fixture.start(name, worker, cluster.bootstrap)
  })
  afterAll(async () => {
    for (const connector of (await worker.ask('GET', '/connectors')) as string[])
      await worker.ask('DELETE', `/connectors/${connector}`)
    await fixture[Symbol.asyncDispose]()
  })
}

function begin(connector: string, query = ''): Promise<Response> {
  return fetch(`${fixture.url}/connectors/${connector}/verify?${query}`, { method: 'POST' })
}

/**
 * Summarizes a verification response. Returns the error if the verification failed. Otherwise returns the differences
 * found, and the reason for each part that was not verified.
 */
async function findings(answer: Response | Promise<Response>): Promise<readonly string[]> {
  const line = (await (await answer).text()).trim().split('\n').at(-1) ?? ''
  const last = JSON.parse(line) as { readonly report: Report } | { readonly error: string }
  if ('error' in last) return [last.error]
  return last.report.tables.flatMap(({ differences, unverified }) => [
    ...namesOf(differences),
    ...unverified.map(({ reason }) => reason),
  ])
}

/** Writes JSON rows to a topic, and creates a sink that stores them in a table of the same name. */
async function sinkOf(topic: string, rows: readonly string[], more: Readonly<Record<string, string>> = {}) {
  await fixture.client.admin.createTopic({ name: topic, partitions: 1 })
  await fixture.client.producer().sendAll(rows.map((value) => ({ topic, value })))
  const key = { 'pk.mode': 'record_value', 'pk.fields': 'id', 'delete.enabled': 'false' }
  const table = { 'table.name.format': '${topic}', 'rounding.enabled': 'true' }
  return fixture.copy(topic, { topics: topic, ...table, ...key, ...more })
}

describe.skipIf(!HAS_SERVERS)('the verification of a sink', () => {
  useDatabase('postgres')

  it('tells long numbers in JSON apart', async () => {
    await fixture.sql.query('CREATE TABLE posts (id int PRIMARY KEY, body jsonb)')
    const body = (last: number): string => `{"user": 123456789012345678${last}, "a": [1.50, 1E+20, 1e-7, -0.0, "1e0"]}`
    const sink = await sinkOf('posts', [JSON.stringify({ id: 1, body: body(1) })])
    expect(await findings(begin(sink))).toEqual([])
    await fixture.sql.query(`UPDATE posts SET body = '${body(2)}'`)
    expect(await findings(begin(sink))).toEqual(['changed {"id":1} body'])
  })

  it('does not report a row as surplus if the database rounded its key', async () => {
    await fixture.sql.query('CREATE TABLE readings (id timestamp(0) PRIMARY KEY)')
    const sink = await sinkOf('readings', ['{"id":"2024-02-12 10:11:12.7"}'], { 'insert.mode': 'insert' })
    expect(await findings(begin(sink))).toEqual([expect.stringContaining('id of the key has fewer digits')])
  })

  it('does not report a row as changed if the database rounded its array', async () => {
    await fixture.sql.query('CREATE TABLE series (id int PRIMARY KEY, prices numeric(6, 2)[])')
    const many = Array.from({ length: 20 }, () => 1.005)
    const rows = [[1.005, 2], many, [1.5]].map((prices, id) => JSON.stringify({ id, prices }))
    const sink = await sinkOf('series', rows)
    const caveats = [expect.stringMatching(/rounded prices|own text/)]
    expect((await findings(begin(sink))).slice(0, 1)).toEqual(caveats)
    await fixture.sql.query("UPDATE series SET prices = '{1.6}' WHERE id = 2")
    expect((await findings(begin(sink))).slice(0, 2)).toEqual(['changed {"id":2} prices', ...caveats])
  })

  it('does not report a row as surplus if it was stored with another converter', async () => {
    await fixture.sql.query('CREATE TABLE older (id int PRIMARY KEY)')
    const sink = await sinkOf('older', ['{"id":1}'])
    expect(await findings(begin(sink))).toEqual([])
    const config = (await worker.ask('GET', `/connectors/${sink}/config`)) as object
    const converter = { 'value.converter': 'JsonConverter', 'value.converter.schemas.enable': 'true' }
    await worker.ask('PUT', `/connectors/${sink}/config`, { ...config, ...converter, 'errors.tolerance': 'all' })
    const schema = { type: 'struct', fields: [{ field: 'id', type: 'int32' }] }
    await fixture.client.producer().sendAll([{ topic: 'older', value: JSON.stringify({ schema, payload: { id: 2 } }) }])
    expect(await findings(begin(sink))).toEqual([
      'the rows may come from records that cannot be read now',
      expect.stringContaining('offset 0 of partition 0'),
    ])
  })

  it('allows for SQLite storing decimals as floats', async () => {
    const file = join(directory, 'amounts.db')
    using database = new DatabaseSync(file, { timeout: 60_000 })
    database.exec('CREATE TABLE amounts (id int PRIMARY KEY, amount decimal(38, 18))')
    const amounts = ['1.123456789012345678', '0.00000001', '9007199254740993']
    const rows = amounts.map((amount, id) => JSON.stringify({ id, amount }))
    const sink = await sinkOf('amounts', rows, { 'connection.url': `jdbc:sqlite:${file}` })
    expect(await findings(begin(sink))).toEqual(['the database may have rounded amount (decimal(38, 18))'])
    database.exec('UPDATE amounts SET amount = amount - 1')
    expect(await findings(begin(sink))).toEqual([0, 1, 2].map((id) => `changed {"id":${id}} amount`))
  })

  describe('while its topic is repaired', () => {
    /** Sets up a stale copy: a user was deleted and recreated, and the connector missed both changes. */
    async function staleCopy(table: string): Promise<{ readonly source: string; readonly sink: string }> {
      const publish = (what: string): string => `ALTER PUBLICATION ${table} SET (publish = '${what}')`
      for (const name of [table, `${table}_copy`])
        await fixture.sql.query(`CREATE TABLE ${name} (id int PRIMARY KEY, mail text UNIQUE)`)
      await fixture.sql.query(`INSERT INTO ${table} VALUES (1, 'a')`)
      const [source, sink] = [await fixture.capture(table), await fixture.copy(table, { 'batch.size': '1' })]
      expect(await findings(begin(sink))).toEqual([])
      for (const sql of [
        publish('truncate'),
        `UPDATE ${table} SET id = 2`,
        publish('insert, update, delete, truncate'),
      ])
        await fixture.sql.query(sql)
      return { source, sink }
    }

    it('removes the surplus row before inserting its replacement, even if the source restarts', async () => {
      const { source, sink } = await staleCopy('members')
      const repair = await begin(source, 'repair=true')
      const offsets = async (): Promise<string> =>
        JSON.stringify(await worker.ask('GET', `/connectors/${source}/offsets`))
      await expect.poll(offsets, { timeout: 60_000, interval: 10 }).toContain('repair_request')
      await worker.ask('POST', `/connectors/${source}/tasks/0/restart`)
      expect(await findings(repair)).toEqual([])
      expect(await findings(begin(sink, 'timeout=10'))).toEqual([])
    })

    it('gets the same rows from two repairs at once', async () => {
      const { source, sink } = await staleCopy('guests')
      const repairs = [1, 2].map(() => findings(begin(source, 'repair=true')))
      expect(await Promise.all(repairs)).toEqual([[], []])
      expect(await findings(begin(sink, 'timeout=10'))).toEqual([])
    })
  })
})

describe.skipIf(!HAS_SERVERS)('the verification of a source', () => {
  useDatabase('mariadb')

  it('reads records after an open transaction, and ignores that transaction once it aborts', async () => {
    await fixture.sql.query('CREATE TABLE carts (id int PRIMARY KEY); INSERT INTO carts VALUES (1)')
    const [source, topic] = [await fixture.capture('carts', { 'database.server.id': '79' }), fixture.topicOf('carts')]
    const [written, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const transaction = fixture.client.producer({ transactionalId: 'lost' }).transaction(async (tx) => {
      await tx.send({ topic, key: '{"id":1}', value: null })
      written.resolve()
      await ended.promise
    })
    await written.promise
    await fixture.sql.query('INSERT INTO carts VALUES (2)')
    await expect.poll(() => fixture.client.admin.offsets(topic, 0), { timeout: 60_000 }).toMatchObject({ latest: 3 })
    const meanwhile = await findings(begin(source, 'timeout=1'))
    const waiting = await begin(source)
    ended.reject(new Error('lost'))
    await expect(transaction).rejects.toThrow('lost')
    expect(meanwhile).toEqual([expect.stringContaining('A transaction may be open')])
    expect(await findings(waiting)).toEqual([])
  })

  it('stops when its connector is reconfigured', async () => {
    await fixture.sql.query('CREATE TABLE moved (id int AUTO_INCREMENT PRIMARY KEY)')
    const own = { 'database.server.id': '78' }
    const source = await fixture.capture('moved', own)
    const locker = await connect('mariadb', fixture.server)
    onTestFinished(() => locker.close())
    await locker.query('LOCK TABLES moved WRITE')
    const answer = await begin(source)
    const route = { 'transforms.to.type': 'RegexRouter', 'transforms.to.regex': '.*moved' }
    await fixture.capture('moved', { ...own, transforms: 'to', ...route, 'transforms.to.replacement': 'elsewhere' })
    const topicsAfterInsertion = async (): Promise<readonly string[]> => {
      await locker.query('INSERT INTO moved VALUES (NULL)')
      return (await fixture.client.admin.listTopics()).map(({ name }) => name)
    }
    await expect.poll(topicsAfterInsertion, { timeout: 60_000 }).toContain('elsewhere')
    await locker.query('UNLOCK TABLES')
    expect(await findings(answer)).toEqual([expect.stringContaining('settings of the connector')])
  })
})
