// Tests tables that are swapped in under an existing name, as migration tools do. The binlog has no column names here,
// which is the default on both servers.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Properties, SourcePosition, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, describe, expect, inject, it } from 'vitest'
import { changeOf, idsOf, valueOf } from '../../cdc/test/records.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { committedStatus, type Flavour, isPosition, stateOf, useDatabase } from './databases.ts'

type Fields = Readonly<Record<string, number>> | null

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SETTINGS = { 'table.include.list': 'shop.t,shop.u,shop.marks', 'skipped.operations': 'none' }
const SWAP = ['RENAME TABLE t TO old, copy TO t', 'DROP TABLE old']
const COPY = ['CREATE TABLE copy LIKE t', 'INSERT INTO copy VALUES (2, 20)']
const PARTITIONS =
  'ALTER TABLE t PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (2), PARTITION q VALUES LESS THAN (99))'

async function isRepairing(run: SourceRun): Promise<boolean> {
  const status = (await committedStatus(run)) ?? ''
  return /"(stale_table|reading)"/.test(JSON.stringify(run.offsets)) && !status.includes('warning')
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mariadb', 'mysql'])('%s', (flavour) => {
  const database = useDatabase(flavour)
  const metadata = (value: string): string => `SET GLOBAL binlog_row_metadata = ${value}`
  beforeAll(async () => void (await database.run(metadata('DEFAULT'))))
  let marks = 0

  const sql = (...statements: readonly string[]): ReturnType<typeof database.run> =>
    database.run('USE shop', ...statements)
  const source = (offsets: readonly SourcePosition[], more: Properties = {}): Promise<SourceRun> =>
    database.source(
      'shop',
      { ...SETTINGS, 'tombstones.on.delete': 'false', 'incremental.snapshot.chunk.size': '2', ...more },
      { offsets },
    )

  /** Returns the records of all changes so far, and of the repairs that they call for. */
  async function caughtUp(run: SourceRun): Promise<readonly SourceRecord[]> {
    await sql(`INSERT INTO marks VALUES (${++marks})`)
    const records: SourceRecord[] = []
    for (;;) {
      const [record] = (await run.take(1)) as [SourceRecord]
      if (record.topic !== 'shop.shop.marks') records.push(record)
      else if (idsOf([record])[0] !== marks) continue
      else if (!(await isRepairing(run))) return records
      else await sleep(100).then(() => sql(`INSERT INTO marks VALUES (${++marks})`))
    }
  }

  /** Runs the connector until it has caught up, then stops it. */
  async function session(offsets: readonly SourcePosition[], more: Properties = {}) {
    await using run = await source(offsets, more)
    await expect.poll(() => committedStatus(run), { interval: 10 }).toMatch(/^reading changes/)
    const records = await caughtUp(run)
    await run.commit()
    return { records, changes: records.map(changeOf), offsets: run.offsets, status: run.reports.statuses[0] }
  }

  async function create(...more: readonly string[]): Promise<void> {
    await database.empty('shop')
    const table = ['CREATE TABLE t (id int PRIMARY KEY, a int)', 'INSERT INTO t VALUES (1, 10)']
    await sql('CREATE TABLE marks (id int PRIMARY KEY)', ...table, ...more)
  }

  /** Creates table `t` with one row, takes a snapshot, and returns the resulting offsets. */
  async function begin(...more: readonly string[]): Promise<readonly SourcePosition[]> {
    await create(...more)
    return (await session([])).offsets
  }

  const words = (records: readonly SourceRecord[]): string =>
    records
      .map((record) => {
        const id = ((record.key?.value as Fields) ?? changeOf(record)[1])?.['id'] as number | undefined
        return `${valueOf(record)?.op}${id ?? ''}`
      })
      .join(' ')

  const onlyMariaDb: readonly (readonly [string, readonly string[], string])[] = [
    ['CREATE OR REPLACE', ['CREATE OR REPLACE TABLE t (id int PRIMARY KEY) SELECT 2 AS id'], 't c2'],
    ['a view that is replaced', ['CREATE OR REPLACE VIEW v AS SELECT 1 AS id'], ''],
    ['a timeout for the lock', [...COPY, 'RENAME TABLE t WAIT 5 TO old, copy NOWAIT TO t'], 't r2'],
    ['a partition that becomes a table', [PARTITIONS, 'ALTER TABLE t CONVERT PARTITION p TO TABLE u'], 't r1'],
    ['ALTER IGNORE', ['INSERT INTO t VALUES (2, 10)', 'ALTER IGNORE TABLE t ADD UNIQUE (a)'], 'c2 t r1'],
  ]
  const onlyMySql: typeof onlyMariaDb = [
    [
      'options before DROP PARTITION',
      [PARTITIONS, 'ALTER TABLE t ALGORITHM=INPLACE, LOCK=NONE, DROP PARTITION p'],
      't',
    ],
  ]

  it.each<readonly [string, readonly string[], string]>([
    ['a swap', [...COPY, ...SWAP], 't r2'],
    [
      'changes after a swap',
      [...COPY, ...SWAP, 'INSERT INTO t VALUES (3, 0)', 'DELETE FROM t WHERE id = 2'],
      't c3 d2',
    ],
    ['a swap with an empty table', ['CREATE TABLE copy LIKE t', ...SWAP], 't'],
    ['a swap through a third name', [...COPY, 'RENAME TABLE t TO x, copy TO t, x TO copy'], 't r2'],
    ['a table that keeps its name', ['RENAME TABLE t TO x, x TO t'], ''],
    ['ALTER TABLE', [...COPY, 'ALTER TABLE t RENAME old', 'ALTER TABLE copy ADD b int, RENAME TO t'], 't r2'],
    ['a name without a former table', [...COPY, 'DROP TABLE IF EXISTS u', 'RENAME TABLE copy TO u'], 'r2'],
    ['a table that is only renamed away', ['RENAME TABLE t TO old'], ''],
    ['a table that is only dropped', ['DROP TABLE t'], ''],
    ['DROP and CREATE', ['DROP TABLE t', 'CREATE TABLE t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (2)'], 't c2'],
    ['CREATE LIKE', ['RENAME TABLE t TO old', 'CREATE TABLE t LIKE old'], 't'],
    ['CREATE SELECT', ['DROP TABLE t', 'CREATE TABLE t (id int PRIMARY KEY) SELECT 2 AS id'], 't c2'],
    ['a CREATE without effect', ['CREATE TABLE IF NOT EXISTS t (id int)'], ''],
    ['DROP PARTITION', [PARTITIONS, 'INSERT INTO t VALUES (2, 0)', 'ALTER TABLE t DROP PARTITION p'], 'c2 t r2'],
    ['TRUNCATE PARTITION', [PARTITIONS, 'ALTER TABLE t TRUNCATE PARTITION ALL'], 't'],
    ['EXCHANGE PARTITION', [...COPY, PARTITIONS, 'ALTER TABLE t EXCHANGE PARTITION q WITH TABLE copy'], 't r1 r2'],
    ...(flavour === 'mariadb' ? onlyMariaDb : onlyMySql),
  ])('follows %s', async (_name, statements, expected) => {
    const offsets = await begin()
    await sql(...statements)
    expect(words((await session(offsets)).records)).toBe(expected)
  })

  it.each([
    { view: 'a view', more: [] },
    { view: 'a view whose table is gone', more: ['DROP TABLE base'] },
  ])('reads a replaced table after $view was renamed', async ({ more }) => {
    const offsets = await begin('CREATE TABLE base (id int)', 'CREATE VIEW v AS SELECT id FROM base')
    await sql('RENAME TABLE v TO u', ...more, ...COPY, ...SWAP)
    expect(words((await session(offsets)).records)).toBe('t r2')
  })

  it('warns of the former rows instead, if truncations are skipped', async () => {
    const offsets = await begin()
    await sql(...COPY, ...SWAP, PARTITIONS, 'ALTER TABLE t DROP PARTITION p')
    const { records, status } = await session(offsets, { 'skipped.operations': 't' })
    expect(words(records)).toBe('r2')
    expect(status).toMatch(
      /^reading changes .*rows of a former table .* of shop\.t: .*emptied partition stay in the topic of shop\.t: skipped/,
    )
  })

  it('deletes the former rows of a table that snapshots leave out, and reads none', async () => {
    const offsets = await begin()
    await sql(...COPY, ...SWAP, 'INSERT INTO t VALUES (3, 0)')
    const { records } = await session(offsets, { 'snapshot.include.collection.list': 'shop.u' })
    expect(words(records)).toBe('c3 d1')
  })

  it('knows after a restart that a database was dropped', async () => {
    const first = await begin()
    await database.empty('shop')
    await sql('CREATE TABLE marks (id int PRIMARY KEY)')
    const { offsets } = await session(first)
    await sql('CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY, b int)', 'INSERT INTO t VALUES (2, 20)')
    expect((await session(offsets)).changes).toEqual([
      ['t', null],
      ['c', { id: 2, b: 20 }],
    ])
  })

  it("assumes that a table existed before when resuming from another connector's offset", async () => {
    const offsets = (await begin()).filter(isPosition)
    await sql('DROP TABLE IF EXISTS t, u', 'CREATE TABLE t (id int PRIMARY KEY)')
    expect(words((await session(offsets)).records)).toBe('t')
  })

  const LATER = ['INSERT INTO t VALUES (3, 30, 300)', 'ALTER TABLE t CHANGE a b int, CHANGE b a bigint']

  it('remembers the columns of a copy over a restart, and forgets the copy afterwards', async () => {
    const first = await begin()
    await sql(...COPY, 'ALTER TABLE copy ADD b bigint')
    const second = await session(first)
    await sql(...SWAP, ...LATER)
    const { changes, offsets } = await session(second.offsets)
    expect(changes).toEqual([
      ['t', null],
      ['c', { id: 3, a: 30, b: 300 }],
      ['r', { id: 2, b: 20, a: null }],
      ['r', { id: 3, b: 30, a: 300 }],
    ])
    expect(offsets.flatMap(({ sourcePartition: { table } }) => (table as string | undefined) ?? []).toSorted()).toEqual(
      ['shop.marks', 'shop.t'],
    )
  })

  it.each([
    { isAltered: false, names: 'DEFAULT', last: ['c', { id: 3, a: 30, b: 300 }] },
    { isAltered: true, names: 'FULL', last: ['c', { id: 3, a: 30, b: 300 }] },
    { isAltered: true, names: 'DEFAULT', last: ['r', { id: 3, b: 30, a: 300 }] },
  ])('never guesses the columns of a copy that is older than the connector: %j', async ({ isAltered, names, last }) => {
    const first = await begin(...COPY, 'ALTER TABLE copy ADD b bigint')
    await sql(metadata(names), ...SWAP, ...LATER.slice(0, isAltered ? 2 : 1), metadata('DEFAULT'))
    const { changes, offsets } = await session(first)
    expect(changes.find(([, row]) => row?.['id'] === 3)).toEqual(last)
    await sql('INSERT INTO t (id, a, b) VALUES (4, 1, 2)')
    expect((await session(offsets)).changes).toEqual([['c', { id: 4, a: 1, b: 2 }]])
  })

  const filled = (rows: number): readonly string[] => [
    'CREATE TABLE copy LIKE t',
    `INSERT INTO copy VALUES ${Array.from({ length: rows }, (_, at) => `(${at + 1}, 0)`).join()}`,
  ]

  /** Returns the offsets after the truncate event and the first three of the table's six rows. */
  async function halfRead(): Promise<readonly SourcePosition[]> {
    const offsets = await begin()
    await sql(...filled(6), ...SWAP)
    await using run = await source(offsets)
    expect(words(await run.take(4))).toBe('t r1 r2 r3')
    await run.commit()
    return run.offsets
  }

  it.each<readonly [string, readonly string[], string]>([
    ['the next row', [], 'r4 r5 r6'],
    ['the changes, and then the next row', ['DELETE FROM t WHERE id IN (1, 5)'], 'd1 d5 r4 r6'],
    ['the first row of another table', [...COPY, ...SWAP], 't r2'],
    ['the first row of a table that has lost its key', ['ALTER TABLE t DROP PRIMARY KEY'], 't r1 r2 r3 r4 r5 r6'],
    ['nothing of a table that is gone', ['DROP TABLE t'], ''],
  ])('goes on after a restart between chunks with %s', async (_name, statements, expected) => {
    const offsets = await halfRead()
    await sql(...statements)
    expect(words((await session(offsets)).records)).toBe(expected)
  })

  it('reads only the rows that the snapshot select override returns', async () => {
    const offsets = await begin()
    await sql(...filled(6), ...SWAP)
    const { records } = await session(offsets, {
      'snapshot.select.statement.overrides': 'shop.t',
      'snapshot.select.statement.overrides.shop.t': 'SELECT * FROM shop.t WHERE id % 2 = 0',
    })
    expect(words(records)).toBe('t r2 r4 r6')
  })

  it.each([
    { cause: 'a lock', hold: ['LOCK TABLES t WRITE'], end: 'UNLOCK TABLES', rest: 'r4 r5 r6' },
    {
      cause: 'a deletion that is logged and not visible',
      hold: ["XA START 'x'", 'DELETE FROM t WHERE id = 5', "XA END 'x'", "XA PREPARE 'x'"],
      end: "XA COMMIT 'x'",
      rest: 'd5 r4 r6',
    },
  ])('lets the changes go on while a chunk waits for $cause', async ({ hold, end, rest }) => {
    const offsets = await halfRead()
    const other = await database.connect()
    using _ = { [Symbol.dispose]: () => other.destroy() }
    for (const statement of ['USE shop', ...hold]) await other.query(statement)
    await using run = await source(offsets)
    await expect.poll(() => run.reports.statuses[0]).toContain('repairing the topic of shop.t')
    await sql(`INSERT INTO marks VALUES (${++marks})`)
    const records: SourceRecord[] = []
    while (records.at(-1)?.topic !== 'shop.shop.marks') records.push(...(await run.take(1)))
    await other.query(end)
    // The connector must retry the chunk by itself, with no further change to wake it.
    expect(words([...records.slice(0, -1), ...(await run.take(rest.split(' ').length))])).toBe(rest)
    await expect.poll(() => run.reports.statuses[0]).not.toContain('repairing')
  })

  it(`has in each chunk the rows that the changes before it have left (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    const offsets = await begin()
    await sql(...filled(60), ...SWAP)
    await using run = await source(offsets, { 'incremental.snapshot.chunk.size': '5' })
    const records = [...(await run.take(2))]
    const change = (id: number): string =>
      [
        `UPDATE t SET a = a + 1 WHERE id % 4 = ${id % 4}`,
        `DELETE FROM t WHERE id = ${id}`,
        `UPDATE IGNORE t SET id = ${draw(1, 70)} WHERE id = ${id}`,
      ][draw(0, 2)] as string
    await sql(...Array.from({ length: 100 }, () => change(draw(1, 60))))
    records.push(...(await caughtUp(run)))
    const rows = new Map<unknown, unknown>()
    for (const value of records.slice(1).map(valueOf)) {
      const id = (value?.after ?? value?.before)?.['id']
      const found = value?.op === 'r' ? value.after : value?.before
      expect(found).toEqual(rows.has(id) ? rows.get(id) : found)
      rows.set(id, value?.after)
    }
    expect(new Set(stateOf(records).values())).toEqual(new Set(await sql('SELECT * FROM t')))
  })

  it('has each row of a table without a key once', async () => {
    const first = await begin()
    await sql(
      'CREATE TABLE copy (id int)',
      ...SWAP,
      'INSERT INTO t VALUES (2)',
      'TRUNCATE t',
      'INSERT INTO t VALUES (3)',
    )
    const { records, offsets } = await session(first)
    await sql('INSERT INTO t VALUES (4)')
    expect(words([...records, ...(await session(offsets)).records])).toBe('t r3 c4')
  })

  it('empties the topic for a repair of a table that loses its key later in the binlog', async () => {
    const mark = {
      sourcePartition: { server: 'shop', stale_table: 'shop.t' },
      sourceOffset: { id: 'earlier', reasons: 'altered' },
    }
    const first = await begin('INSERT INTO t VALUES (2, 20)')
    await sql('DELETE FROM t WHERE id = 1', 'ALTER TABLE t DROP PRIMARY KEY')
    const tables = { 'table.include.list': SETTINGS['table.include.list'] }
    await using run = await database.source('shop', tables, { offsets: [...first, mark] })
    expect(words(await caughtUp(run))).toMatch(/\bt r2$/)
  })

  it('has all rows of a table that is swapped in while a snapshot reads another one', async () => {
    const many = Array.from({ length: 4_000 }, (_, id) => `(${id}, repeat('x', 100))`).join()
    const copy = ['CREATE TABLE copy (id int PRIMARY KEY, a text)', "INSERT INTO copy VALUES (2, 'two')"]
    await create('CREATE TABLE u (id int PRIMARY KEY, note text)', `INSERT INTO u VALUES ${many}`, ...copy)
    await using run = await source([], { 'table.include.list': 'shop.u,shop.t,shop.marks' })
    await run.take(1)
    await sql("INSERT INTO copy VALUES (3, 'three')", ...SWAP)
    const records = (await caughtUp(run)).filter(({ topic }) => topic === 'shop.shop.t')
    expect([...stateOf(records).values()]).toEqual(await sql('SELECT * FROM t'))
  })

  it('fails if a table is swapped in during a snapshot of initial_only, and has its rows after a restart', async () => {
    const many = Array.from({ length: 4_000 }, (_, id) => `(${id}, repeat('x', 100))`).join()
    await create(
      'CREATE TABLE u (id int PRIMARY KEY, note text)',
      `INSERT INTO u VALUES ${many}`,
      'CREATE TABLE copy LIKE t',
    )
    const settings = { 'table.include.list': 'shop.u,shop.t', 'snapshot.mode': 'initial_only' }
    const first = await source([], settings)
    await first.take(1)
    await sql('INSERT INTO copy SELECT * FROM t', ...SWAP)
    await expect(first.take(4_001)).rejects.toThrow('replaced while it ran: shop.t.')
    await first.commit()
    await using run = await source(first.offsets, settings)
    await run.take(1)
    await sql('INSERT INTO marks VALUES (0)')
    expect(words((await run.take(4_000)).slice(-1))).toBe('r1')
    await expect.poll(() => run.reports.statuses[0]).toBe('the snapshot is complete')
  })

  it(`gives the table after any migrations and restarts (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    await create()
    let { offsets, records: all } = await session([])
    const columns = ['a']
    let next = 1
    /** Returns a value that encodes its row and column, so that a value in the wrong column is detected. */
    const valueAt = (id: number, column: string): number => id * 1_000 + (column === 'a' ? 9 : Number(column.slice(1)))
    const insert = (table: string, id = ++next): string =>
      `INSERT INTO ${table} (id, ${columns.join()}) VALUES (${id}, ${columns.map((name) => valueAt(id, name)).join()})`
    const addColumn = (table: string): string =>
      `ALTER TABLE ${table} ADD ${columns[columns.push(`c${10 + next++}`) - 1]} bigint AFTER id`
    const steps: readonly (() => readonly string[])[] = [
      () => [insert('t')],
      () => [insert('t'), `DELETE FROM t WHERE id % 3 = ${draw(0, 2)}`],
      () => [addColumn('t'), insert('t')],
      () => ['ALTER TABLE t MODIFY a bigint FIRST', insert('t')],
      () => ['TRUNCATE t', insert('t')],
      () => ['CREATE TABLE copy LIKE t', addColumn('copy'), insert('copy'), ...SWAP, insert('t')],
      () => ['CREATE TABLE copy LIKE t', 'INSERT INTO copy SELECT * FROM t WHERE id % 2 = 0', ...SWAP],
      () => ['RENAME TABLE t TO old', 'CREATE TABLE t LIKE old', insert('t'), 'DROP TABLE old'],
      () => ['RENAME TABLE t TO old', insert('old'), 'RENAME TABLE old TO t'],
    ]
    for (let round = 0; round < 8 * inject('depth'); round++) {
      const statements = Array.from({ length: 3 }, () => steps[draw(0, steps.length - 1)]?.() ?? []).flat()
      const cut = draw(0, statements.length)
      await sql(...statements.slice(0, cut), `INSERT INTO marks VALUES (${++marks})`)
      {
        await using run = await source(offsets)
        for (let count = draw(1, 4), isEnd = false; count > 0 && !isEnd; count--) {
          const [record] = (await run.take(1)) as [SourceRecord]
          if (record.topic === 'shop.shop.t') all = [...all, record]
          else isEnd = idsOf([record])[0] === marks
        }
        // In every other round, drop the stored state of the table `copy`. This simulates its eviction from the schema
        // history after many DDL statements on other tables.
        offsets = run.offsets.filter(({ sourcePartition: { table } }) => table !== 'shop.copy' || round % 2 === 0)
      }
      await sql(...statements.slice(cut))
      if (draw(0, 2) === 0) continue
      const done = await session(offsets)
      ;[offsets, all] = [done.offsets, [...all, ...done.records]]
      const values = (row: Readonly<Record<string, unknown>> | null): object =>
        Object.fromEntries(Object.entries(row ?? {}).filter(([, value]) => value !== null))
      expect(new Set(Array.from(stateOf(all).values(), values))).toEqual(
        new Set((await sql('SELECT * FROM t')).map(values)),
      )
    }
    const mislabeled = all.map(changeOf).filter(([, row]) => {
      const id = Number(row?.['id'])
      return Object.entries(row ?? {}).some(
        ([name, value]) => id !== 1 && name !== 'id' && value !== null && value !== valueAt(id, name),
      )
    })
    expect(mislabeled).toEqual([])
  })
})
