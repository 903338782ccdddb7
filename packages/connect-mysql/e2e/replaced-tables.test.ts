// A name gets another table, as migration tools do it. The binlog has no names of columns here, which is the default of both servers.
import type { Properties, SourcePosition, SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, describe, expect, inject, it } from 'vitest'
import { changeOf, idsOf, valueOf } from '../../change-events/test/records.ts'
import { drawOf } from '../../connect/test/draw.ts'
import { type Flavour, stateOf, useDatabase } from './databases.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const SETTINGS = { 'table.include.list': 'shop.t,shop.u,shop.marks', 'skipped.operations': 'none' }
const SWAP = ['RENAME TABLE t TO old, copy TO t', 'DROP TABLE old']
const COPY = ['CREATE TABLE copy LIKE t', 'INSERT INTO copy VALUES (2, 20)']
const PARTITIONS =
  'ALTER TABLE t PARTITION BY RANGE (id) (PARTITION p VALUES LESS THAN (2), PARTITION q VALUES LESS THAN (99))'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mariadb', 'mysql'])('%s', (flavour) => {
  const database = useDatabase(flavour)
  const metadata = (value: string): string => `SET GLOBAL binlog_row_metadata = ${value}`
  beforeAll(async () => void (await database.run(metadata('DEFAULT'))))
  let marks = 0

  const sql = (...statements: readonly string[]): ReturnType<typeof database.run> =>
    database.run('USE shop', ...statements)
  const source = (offsets: readonly SourcePosition[], more: Properties = {}): Promise<SourceRun> =>
    database.source('shop', { ...SETTINGS, 'tombstones.on.delete': 'false', ...more }, { offsets })

  /** The records of all that has happened until now. */
  async function caughtUp(run: SourceRun): Promise<readonly SourceRecord[]> {
    await sql(`INSERT INTO marks VALUES (${++marks})`)
    const records: SourceRecord[] = []
    for (;;) {
      const [record] = (await run.take(1)) as [SourceRecord]
      if (record.topic !== 'shop.shop.marks') records.push(record)
      else if (idsOf([record])[0] === marks) return records
    }
  }

  /** Runs the connector until it has read all, and stops it. */
  async function session(offsets: readonly SourcePosition[], more: Properties = {}) {
    await using run = await source(offsets, more)
    await expect.poll(() => run.told.statuses[0], { interval: 10 }).toMatch(/^reading changes/)
    const records = await caughtUp(run)
    await run.commit()
    return { records, changes: records.map(changeOf), offsets: run.offsets, status: run.told.statuses[0] }
  }

  async function create(...more: readonly string[]): Promise<void> {
    await database.empty('shop')
    const table = ['CREATE TABLE t (id int PRIMARY KEY, a int)', 'INSERT INTO t VALUES (1, 10)']
    await sql('CREATE TABLE marks (id int PRIMARY KEY)', ...table, ...more)
  }

  /** The offsets after a snapshot of the table `t` with one row. */
  async function begin(...more: readonly string[]): Promise<readonly SourcePosition[]> {
    await create(...more)
    return (await session([])).offsets
  }

  const words = (records: readonly SourceRecord[]): string =>
    records.map((record) => `${valueOf(record)?.op}${String(idsOf([record])[0] ?? '')}`).join(' ')

  const onlyMariaDb: readonly (readonly [string, readonly string[], string])[] = [
    ['CREATE OR REPLACE', ['CREATE OR REPLACE TABLE t (id int PRIMARY KEY) SELECT 2 AS id'], 't c2'],
    ['a view that is replaced', ['CREATE OR REPLACE VIEW v AS SELECT 1 AS id'], ''],
    ['a timeout for the lock', [...COPY, 'RENAME TABLE t WAIT 5 TO old, copy NOWAIT TO t'], 't r2'],
    ['a partition that becomes a table', [PARTITIONS, 'ALTER TABLE t CONVERT PARTITION p TO TABLE u'], 't r1'],
  ]

  it.each<readonly [string, readonly string[], string]>([
    ['a swap', [...COPY, ...SWAP], 't r2'],
    [
      'changes after a swap',
      [...COPY, ...SWAP, 'INSERT INTO t VALUES (3, 0)', 'DELETE FROM t WHERE id = 2'],
      't r3 c3 d2',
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
    ...(flavour === 'mariadb' ? onlyMariaDb : []),
  ])('follows %s', async (_name, statements, expected) => {
    const offsets = await begin()
    await sql(...statements)
    expect(words((await session(offsets)).records)).toBe(expected)
  })

  it('warns of the former rows instead, if truncations are skipped', async () => {
    const offsets = await begin()
    await sql(...COPY, ...SWAP, PARTITIONS, 'ALTER TABLE t DROP PARTITION p')
    const { records, status } = await session(offsets, { 'skipped.operations': 't' })
    expect(words(records)).toBe('r2')
    expect(status).toMatch(
      /^reading changes .*rows of the former table stay in the topic.*: shop\.t; a partition .*: shop\.t$/,
    )
  })

  it('neither empties nor reads a table that snapshots leave out, and says so', async () => {
    const offsets = await begin()
    await sql(...COPY, ...SWAP, 'INSERT INTO t VALUES (3, 0)')
    const { records, status } = await session(offsets, { 'snapshot.include.collection.list': 'shop.u' })
    expect(words(records)).toBe('c3')
    expect(status).toMatch(/snapshot\.include\.collection\.list leaves it out: shop\.t$/)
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

  it('knows after the offset of another program that a name has had a table', async () => {
    const offsets = (await begin()).filter(({ sourcePartition: { table } }) => table === undefined)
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
      ['r', { id: 2, b: 20, a: null }],
      ['r', { id: 3, b: 30, a: 300 }],
      ['c', { id: 3, a: 30, b: 300 }],
    ])
    expect(offsets.flatMap(({ sourcePartition: { table } }) => table ?? []).toSorted()).toEqual([
      'shop.marks',
      'shop.t',
    ])
  })

  it.each([
    { isAltered: false, names: 'DEFAULT', last: ['c', { id: 3, a: 30, b: 300 }] },
    { isAltered: true, names: 'FULL', last: ['c', { id: 3, a: 30, b: 300 }] },
    { isAltered: true, names: 'DEFAULT', last: ['r', { id: 3, b: 30, a: 300 }] },
  ])('never guesses the columns of a copy that is older than the connector: %j', async ({ isAltered, names, last }) => {
    const first = await begin(...COPY, 'ALTER TABLE copy ADD b bigint')
    await sql(metadata(names), ...SWAP, ...LATER.slice(0, isAltered ? 2 : 1), metadata('DEFAULT'))
    const { changes, offsets, status } = await session(first)
    expect(changes.at(-1)).toEqual(last)
    expect(status?.includes('changes of a new table were left out')).toBe(last[0] === 'r')
    await sql('INSERT INTO t (id, a, b) VALUES (4, 1, 2)')
    expect((await session(offsets)).changes).toEqual([['c', { id: 4, a: 1, b: 2 }]])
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

  it(`gives the table after any migrations and restarts (seed ${SEED})`, async () => {
    const draw = drawOf(SEED)
    await create()
    let { offsets, records: all } = await session([])
    const columns = ['a']
    let next = 1
    /** Each value tells its row and column, so that a wrong name shows. */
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
        // Half of the time the connector no longer knows the copy, as after many statements about other tables.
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
