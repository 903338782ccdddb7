// A small run of `npm run e2e -- verify`, plus edge cases of `millrace connector verify`.
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ConsumedRecord } from '@millrace/client'
import { HAS_SERVERS, onlyIf } from '@millrace/test-servers'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { KillableWorker } from '../../src/harness/cluster/killable-worker.ts'
import { connect, DATABASES } from '../../src/harness/databases/connection.ts'
import { FEW_PARTITIONS } from '../../src/harness/databases/small-cluster.ts'
import { type Report, Fixture } from '../../src/features/verify/scene.ts'
import { namesOf, verifyUnderWrites } from '../../src/features/verify/scenario.ts'

type Settings = Readonly<Record<string, string>>

const stack = new AsyncDisposableStack()
let cluster: TestCluster
let worker: KillableWorker
let fixture: Fixture

beforeAll(async () => {
  if (!HAS_SERVERS) return
  const directory = stack.adopt(mkdtempSync(join(tmpdir(), 'verify-')), (path) => rmSync(path, { recursive: true }))
  cluster = stack.use(await createTestCluster({ properties: FEW_PARTITIONS, registry: true, timeoutMs: 30_000 }))
  worker = stack.adopt(await KillableWorker.create(directory), (resource) => resource.process.kill('SIGKILL'))
  await worker.configure({ bootstrap: cluster.bootstrap, isExact: true, sessionMs: 60_000 })
})
afterAll(() => stack.disposeAsync())

async function verified(connector: string, query = ''): Promise<Report> {
  const answer = await fetch(`${fixture.url}/connectors/${connector}/verify?${query}`, { method: 'POST' })
  const last = JSON.parse((await answer.text()).trim().split('\n').at(-1) ?? '') as { readonly report: Report }
  expect(last).toHaveProperty('report')
  return last.report
}

/** Returns the differences in the report's only table, and the reasons for skipping anything. */
function findings({ tables }: Report): readonly string[] {
  expect(tables).toHaveLength(1)
  return tables.flatMap(({ differences, unverified }) => [
    ...namesOf(differences),
    ...unverified.map(({ reason }) => reason),
  ])
}

async function recordsOf(topic: string): Promise<readonly ConsumedRecord[]> {
  const records: ConsumedRecord[] = []
  for await (const record of fixture.client.consumer({ assign: [{ topic }], until: 'end' })) records.push(record)
  return records
}

async function run(...statements: readonly string[]): Promise<void> {
  for (const statement of statements) await fixture.sql.query(statement)
}

/** Changes rows in a way that the connector cannot see. */
async function unlogged(table: string, ...statements: readonly string[]): Promise<void> {
  if (fixture.name !== 'postgres') return run('SET sql_log_bin = 0', ...statements, 'SET sql_log_bin = 1')
  const publish = (what: string): string => `ALTER PUBLICATION ${table} SET (publish = '${what}')`
  await run(publish('truncate'), ...statements, publish('insert, update, delete, truncate'))
}

/** Returns the rows of a VALUES clause for a range of numbers. */
function series(first: number, last: number, value: (n: number) => string = String): string {
  return Array.from({ length: last - first + 1 }, (_, at) => `(${value(first + at)})`).join()
}

function converters(name: string, more: Settings = {}): Settings {
  const own = Object.entries({ '': name, '.schema.registry.url': cluster.registry, ...more })
  return Object.fromEntries(
    own.flatMap(([key, value]) => ['key', 'value'].map((part) => [`${part}.converter${key}`, value])),
  )
}

/** Leaves a topic as it is after a migration, so that the verification meets the old records. */
const NO_REPAIRS = { 'reread.exclude.list': '.*' }
const FLAT = { transforms: 'row', 'transforms.row.type': 'ExtractNewRecordState' }
const FORMATS: Readonly<Record<string, () => Settings>> = {
  json: () => converters('JsonConverter'),
  plain: () => ({}),
  avro: () => converters('AvroConverter'),
  protobuf: () => converters('ProtobufConverter'),
  flat: () => ({
    ...FLAT,
    'transforms.row.delete.tombstone.handling.mode': 'rewrite',
    'transforms.row.add.fields': 'op,table,source.ts_ms',
  }),
}

describe.skipIf(!HAS_SERVERS).each(DATABASES)('millrace connector verify with %s', (name) => {
  const isPostgres = name === 'postgres'
  const time = isPostgres ? 'timestamp(6)' : 'datetime(6)'
  const retype = (column: string, type: string): string =>
    isPostgres ? `ALTER ${column} TYPE ${type}` : `MODIFY ${column} ${type}`
  const deleteConnectors = async (): Promise<void> => {
    for (const connector of (await worker.ask('GET', '/connectors')) as string[])
      await worker.ask('DELETE', `/connectors/${connector}`)
  }
  beforeAll(async () => {
    fixture = await Fixture.start(name, worker, cluster.bootstrap)
  })
  afterAll(async () => {
    await deleteConnectors()
    await fixture[Symbol.asyncDispose]()
  })

  it('gives no false alarm under writes, finds three planted differences, and repairs them', async () => {
    const codes: number[] = []
    await verifyUnderWrites(fixture, { rows: 300, withSink: true, onStep: (_step, { code }) => void codes.push(code) })
    expect(codes).toEqual([0, 0, 1, 1, 0, 0])
    await deleteConnectors()
  })

  it.each(isPostgres ? Object.keys(FORMATS) : ['json'])(
    'finds and repairs differences in the format %s',
    async (format) => {
      const table = `of_${format}`
      const row = (code: string): string =>
        `('${code}', 1.50, '2024-02-12 10:11:12.123456', 0.1, NULL, '{"b": 1, "a": [2]}')`
      await run(
        `CREATE TABLE ${table} (code varchar(9), part decimal(5, 2), made ${time}, weight real, amount int, extra json, PRIMARY KEY (code, part, made))`,
        `INSERT INTO ${table} VALUES ${['a', "b''", 'c'].map(row).join()}`,
      )
      const source = await fixture.capture(table, FORMATS[format]?.())
      await run(`INSERT INTO ${table} VALUES ${row('d')}, ${row('e')}`, `DELETE FROM ${table} WHERE code = 'e'`)
      expect(findings(await verified(source))).toEqual([])
      await unlogged(
        table,
        `DELETE FROM ${table} WHERE code = 'a'`,
        `UPDATE ${table} SET amount = 5 WHERE code LIKE 'b%'`,
        `INSERT INTO ${table} VALUES ${row('f')}`,
      )
      const repaired = await verified(source, 'repair=true')
      expect(namesOf(repaired.tables[0]?.beforeRepair).join('\n')).toMatch(
        /^changed \{"code":"b'",.*\} amount\nmissing \{"code":"f",.*\nsurplus \{"code":"a",.*$/,
      )
      expect(findings(repaired)).toEqual([])
      await deleteConnectors()
    },
  )

  it('gives no false alarm for the types in the table of a sink', async () => {
    await run(
      `CREATE TABLE typed (code varchar(9), part decimal(5, 2), made ${time}, day date, weight real, extra json, PRIMARY KEY (code, part))`,
      `INSERT INTO typed VALUES ('a', 1.50, '2024-02-12 10:11:12.1', '2024-02-12', 0.1, '{"b": 1, "a": [2]}'), ('b', 0, NULL, NULL, NULL, NULL)`,
    )
    expect(findings(await verified(await fixture.capture('typed', converters('JsonConverter'))))).toEqual([])
    const sink = await fixture.copy('typed', { ...converters('JsonConverter'), 'auto.create': 'true' })
    await expect.poll(async () => findings(await verified(sink)), { timeout: 60_000 }).toEqual([])
    await deleteConnectors()
  })

  it('is not misled by columns that were added, dropped or widened, nor by a truncation', async () => {
    await run(
      'CREATE TABLE altered (id int PRIMARY KEY, gone int, price decimal(6, 2), made date, amount int)',
      "INSERT INTO altered VALUES (1, 1, 1, '2024-01-01', 1)",
    )
    const source = await fixture.capture('altered', {
      ...converters('JsonConverter'),
      ...NO_REPAIRS,
      'skipped.operations': 'none',
    })
    const changes = [retype('price', 'decimal(12, 4)'), retype('made', time), retype('amount', 'bigint')]
    await run('TRUNCATE altered', "INSERT INTO altered VALUES (2, 1, 12.50, '2024-02-12', 3)")
    expect(findings(await verified(source))).toEqual([])
    await run(`ALTER TABLE altered DROP gone, ADD note int DEFAULT 4, ${changes.join()}`)
    expect(await verified(source)).toMatchObject({ result: 'equal', tables: [{ newColumns: { note: 1 } }] })
    await deleteConnectors()
  })

  const gtidMode = onlyIf(name === 'mysql', 'only MySQL has gtid_mode')
  it('waits for a commit that is logged but not visible, also without GTIDs', gtidMode, async () => {
    await run(
      ...['ON_PERMISSIVE', 'OFF_PERMISSIVE', 'OFF'].map((mode) => `SET GLOBAL gtid_mode = ${mode}`),
      "INSTALL PLUGIN rpl_semi_sync_source SONAME 'semisync_source.so'",
      'CREATE TABLE delayed_rows (id int PRIMARY KEY)',
    )
    const source = await fixture.capture('delayed_rows')
    const writer = await connect(name, fixture.server)
    onTestFinished(() => writer.close())
    await run('SET GLOBAL rpl_semi_sync_source_timeout = 600000, GLOBAL rpl_semi_sync_source_enabled = ON')
    const inserted = writer.query('INSERT INTO delayed_rows VALUES (1)')
    await expect.poll(() => recordsOf(fixture.topicOf('delayed_rows'))).toHaveLength(1)
    const verifying = verified(source, 'timeout=2')
    await Promise.allSettled([verifying])
    await run('SET GLOBAL rpl_semi_sync_source_enabled = OFF')
    const report = await verifying
    await inserted
    expect(findings(report)).toEqual([expect.stringContaining('nothing has moved')])
    expect(findings(await verified(source))).toEqual([])
    await deleteConnectors()
  })

  const binaryJson = onlyIf(name === 'mysql', 'only MySQL stores times and bytes in JSON')
  it('treats times and bytes in JSON as equal between the binlog and a query', binaryJson, async () => {
    await run('CREATE TABLE audit (id int PRIMARY KEY, entry json)')
    const source = await fixture.capture('audit')
    const times = "NOW(), CAST('2024-01-01 10:00:00.5' AS datetime(3)), CAST('-100:00:00' AS time), CURDATE()"
    await run(`INSERT INTO audit VALUES (1, JSON_ARRAY(${times}, CAST(REPEAT('a', 99) AS binary), 1.50))`)
    expect(findings(await verified(source))).toEqual([])
    await unlogged('audit', "UPDATE audit SET entry = JSON_SET(entry, '$[1]', '2024-01-01 10:00:00.050000')")
    expect(findings(await verified(source))).toEqual(['changed {"id":1} entry'])
    await deleteConnectors()
  })

  const toast = onlyIf(isPostgres, 'only PostgreSQL leaves unchanged large values out of its log')
  it('knows the placeholder that the connector has for large values', toast, async () => {
    await run(
      'CREATE TABLE files (id int PRIMARY KEY, name text, body text, raw bytea)',
      'ALTER TABLE files ALTER body SET STORAGE EXTERNAL, ALTER raw SET STORAGE EXTERNAL',
      "INSERT INTO files VALUES (1, 'a', repeat('large ', 2000), repeat('large ', 2000)::bytea)",
    )
    const source = await fixture.capture('files', { 'unavailable.value.placeholder': '__toast' })
    await run("UPDATE files SET name = 'b'")
    expect(findings(await verified(source))).toEqual([])
    await deleteConnectors()
  })

  it('repairs rows whose keys together would not fit into an offset', async () => {
    await run(`CREATE TABLE pages (url ${isPostgres ? 'text' : 'varchar(1600) CHARACTER SET ascii'} PRIMARY KEY)`)
    const source = await fixture.capture('pages')
    await unlogged('pages', `INSERT INTO pages VALUES ${series(1, 800, (n) => `concat(repeat('u', 1500), ${n})`)}`)
    expect(findings(await verified(source, 'repair=true'))).toEqual([])
    await deleteConnectors()
  })

  it('reads all large rows of a sink, and reports a topic that retention has emptied', async () => {
    const [full, emptied] = [`${name}_full`, `${name}_emptied`]
    for (const topic of [full, emptied]) {
      await run(`CREATE TABLE ${topic} (id int PRIMARY KEY, body ${isPostgres ? 'text' : 'longtext'})`)
      await fixture.client.admin.createTopic({ name: topic, partitions: 1 })
      await fixture.client.producer().sendAll([{ topic, key: '{"id":0}', value: '{"id":0,"body":"a"}' }])
    }
    const sink = await fixture.copy('full', { topics: `${full},${emptied}`, 'table.name.format': '${topic}' })
    expect((await verified(sink)).result).toBe('equal')
    await fixture.client.admin.deleteRecords(emptied, 0, -1)
    const rows = Array.from({ length: 200 }, (_, at) => `(${at + 1}, repeat('x', ${at < 12 ? 500_000 : 1}))`)
    await run(`INSERT INTO ${full} VALUES ${rows.join()}`)
    expect((await verified(sink)).tables).toMatchObject([
      { table: full, rows: 201, differences: { surplus: 200 } },
      { table: `topic ${emptied}`, unverified: [{ reason: 'all its records were deleted' }] },
    ])
    await deleteConnectors()
  })

  it('follows an empty table without a topic, and then its rows in several partitions', async () => {
    await run('CREATE TABLE spread (id int PRIMARY KEY)')
    const source = await fixture.capture('spread', {
      'skipped.operations': 'none',
      'topic.creation.default.partitions': '4',
      'topic.creation.default.replication.factor': '1',
    })
    expect(findings(await verified(source))).toEqual([])
    await run(`INSERT INTO spread VALUES ${series(1, 40)}`)
    await run('TRUNCATE spread', `INSERT INTO spread VALUES ${series(20, 60)}`)
    expect(findings(await verified(source))).toEqual([])
    await deleteConnectors()
  })

  describe('a sink whose table has a second unique index', () => {
    let sink: string
    const isEqual = () => expect.poll(async () => findings(await verified(sink, 'timeout=5'))).toEqual([])
    beforeAll(async () => {
      for (const table of ['users', 'users_copy'])
        await run(`CREATE TABLE ${table} (id int PRIMARY KEY, mail varchar(9) UNIQUE)`)
      const source = await fixture.capture('users')
      await run("INSERT INTO users VALUES (1, 'a')", "UPDATE users SET mail = 'b'", "INSERT INTO users VALUES (2, 'a')")
      // Verifying also waits for the connector to catch up.
      await verified(source)
      sink = await fixture.copy('users', { 'batch.size': '1' })
      await verified(sink)
    })
    afterAll(deleteConnectors)

    it('is not reported as different while it skips changes that its source replays', async () => {
      const topic = fixture.topicOf('users')
      const records = await recordsOf(topic)
      const again = records.map(({ key, value }) => ({ topic, key, value }))
      const producer = fixture.client.producer()
      await producer.sendAll(again.slice(0, 1))
      const report = await verified(sink)
      await producer.sendAll(again.slice(1))
      expect(findings(report)).toEqual([expect.stringContaining('replaying earlier changes')])
      await isEqual()
    })

    it('is repaired by an incremental snapshot of its source', async () => {
      await run('DELETE FROM users_copy WHERE id = 1')
      expect((await verified(sink)).advice).toEqual([expect.stringContaining('incremental snapshot')])
      await run(
        `INSERT INTO signals VALUES ('users', 'execute-snapshot', '{"data-collections": ["${fixture.schema}.users"]}')`,
      )
      await isEqual()
    })

    it('is filled again after it was emptied and the offsets were reset', async () => {
      await worker.ask('PUT', `/connectors/${sink}/stop`)
      await expect.poll(() => worker.ask('GET', `/connectors/${sink}/status`)).toMatchObject({ tasks: [] })
      await run('TRUNCATE users_copy')
      await worker.ask('DELETE', `/connectors/${sink}/offsets`)
      await worker.ask('PUT', `/connectors/${sink}/resume`)
      await isEqual()
    })
  })

  describe('the limits of verification', () => {
    let source: string
    beforeAll(async () => {
      await run(
        'CREATE TABLE notes (id int PRIMARY KEY, price numeric(6, 2), body text)',
        ...(isPostgres ? ['ALTER TABLE notes ALTER body SET STORAGE EXTERNAL'] : []),
        "INSERT INTO notes VALUES (1, 1.5, repeat('large ', 2000))",
      )
      const placeholder = { 'unavailable.value.placeholder': '__debezium_unavailable_value' }
      source = await fixture.capture('notes', { ...NO_REPAIRS, ...(isPostgres && placeholder) })
    })

    it('takes an unchanged large value from the previous record, even while a transaction is open', async () => {
      await run('UPDATE notes SET price = 2.5')
      const other = await connect(name, fixture.server)
      await other.query('BEGIN')
      await other.query('INSERT INTO notes (id) VALUES (9)')
      const report = await verified(source).finally(() => void other.close())
      expect(findings(report)).toEqual([])
    })

    it('reports a widened column without schemas until a repair has reread the rows', async () => {
      await run(`ALTER TABLE notes ${retype('price', 'numeric(9, 4)')}`)
      expect(findings(await verified(source))).toEqual(['price may have been widened after the last record'])
      expect(findings(await verified(source, 'repair=true'))).toEqual([])
    })

    it('reports rows that a paused connector has not read, with exit code 3', async () => {
      await worker.ask('PUT', `/connectors/${source}/pause`)
      await expect
        .poll(() => worker.ask('GET', `/connectors/${source}/status`))
        .toMatchObject({ tasks: [{ state: 'PAUSED' }] })
      await run('INSERT INTO notes (id) VALUES (2)')
      const { code, stdout } = await fixture.verify([source])
      expect(stdout).toContain('1 key not verified: the connector is paused: {"id":2}')
      expect(code).toBe(3)
      await worker.ask('PUT', `/connectors/${source}/resume`)
    })

    it('reports rows whose records were deleted by retention', async () => {
      expect(findings(await verified(source))).toEqual([])
      await fixture.client.admin.alterTopicConfigs(fixture.topicOf('notes'), { 'cleanup.policy': 'delete' })
      await fixture.client.admin.deleteRecords(fixture.topicOf('notes'), 0, -1)
      expect(findings(await verified(source))).toEqual(['the topic has no record, but its oldest records were deleted'])
    })

    it('stops when the caller disconnects', async () => {
      const locker = await connect(name, fixture.server)
      onTestFinished(() => locker.close())
      await locker.query(isPostgres ? 'BEGIN; LOCK notes' : 'LOCK TABLES notes WRITE')
      const cancellations = (): number => worker.process.output().join().split('canceled').length
      const before = cancellations()
      const leaving = new AbortController()
      await fetch(`${fixture.url}/connectors/${source}/verify`, { method: 'POST', signal: leaving.signal })
      leaving.abort()
      await expect.poll(cancellations, { timeout: 30_000 }).toBeGreaterThan(before)
    })

    it('reports a table without a key, and deletions that a transformation drops', async () => {
      await run(
        'CREATE TABLE keyless (id int)',
        'CREATE TABLE drops (id int PRIMARY KEY)',
        'INSERT INTO drops VALUES (1)',
      )
      expect(findings(await verified(await fixture.capture('keyless')))).toEqual(['it has no primary key'])
      const drops = await fixture.capture('drops', { ...FLAT, 'transforms.row.delete.tombstone.handling.mode': 'drop' })
      await run('DELETE FROM drops')
      expect(findings(await verified(drops))).toEqual([expect.stringContaining('leave out deletions')])
    })

    it('reports a topic shared with another source, whose rows a repair must not remove', async () => {
      const route = { transforms: 'one', 'transforms.one.type': 'RegexRouter', 'transforms.one.regex': '.*(east|west)' }
      for (const [id, table] of ['east', 'west'].entries()) {
        await run(`CREATE TABLE ${table} (id int PRIMARY KEY)`, `INSERT INTO ${table} VALUES (${id})`)
        const shard = await fixture.capture(table, { ...route, 'transforms.one.replacement': `${name}_shards` })
        await expect
          .poll(() => worker.ask('GET', `/connectors/${shard}/topics`))
          .toMatchObject({ [shard]: { topics: expect.arrayContaining([`${name}_shards`]) } })
      }
      const report = await verified(`${name}_east`, 'repair=true')
      expect((await recordsOf(`${name}_shards`)).map(({ key }) => Buffer.from(key ?? []).toString())).toEqual([
        '{"id":0}',
        '{"id":1}',
      ])
      expect(findings(report)).toEqual([`it shares the topic ${name}_shards with the connector ${name}_west`])
    })

    it('reports a topic shared with a keyless table, whose rows a repair must not remove', async () => {
      await run('CREATE TABLE north (id int PRIMARY KEY)', 'CREATE TABLE south (id int NOT NULL)')
      await run(
        ...(isPostgres ? ['ALTER TABLE south REPLICA IDENTITY FULL'] : []),
        'INSERT INTO north VALUES (1)',
        'INSERT INTO south VALUES (2)',
      )
      const both = await fixture.capture('north', {
        'table.include.list': `${fixture.schema}.north,${fixture.schema}.south`,
        'message.key.columns': `${fixture.schema}.south:id`,
        transforms: 'one',
        'transforms.one.type': 'RegexRouter',
        'transforms.one.regex': '.*(north|south)',
        'transforms.one.replacement': `${name}_regions`,
      })
      const { result } = await verified(both, 'repair=true')
      expect(await recordsOf(`${name}_regions`)).toHaveLength(2)
      expect(result).toBe('incomplete')
    })

    it('reports an unknown connector, with exit code 3', async () => {
      expect(await fixture.verify(['nobody'])).toMatchObject({
        code: 3,
        stderr: expect.stringContaining('nobody not found'),
      })
    })
  })
})
