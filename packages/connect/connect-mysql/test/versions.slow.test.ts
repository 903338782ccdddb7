import type { SourceMap } from '@millrace/connect'
import { expect, it } from 'vitest'
import { Charsets } from '../src/binlog/charsets.ts'
import { type MappedColumn, type TableMap, TYPE } from '../src/binlog/table-map.ts'
import type { Path } from '../src/statements/alter-table.ts'
import { readStatement, type Statement } from '../src/statements/statement.ts'
import type { TableShape } from '../src/tables/shape.ts'
import { TableVersions } from '../src/tables/versions.ts'

const charsets = new Charsets({
  byCollation: new Map([[255, 'utf8mb4']]),
  sizes: new Map([['utf8mb4', 4]]),
  tables: new Map(),
  standard: 'utf8mb4',
})

const at = (pos: number) => ({ file: 'binlog.000001', pos, gtids: null })
const PATH: Path = ['test', 't']

function shape(labels: string, ...more: readonly string[]): TableShape {
  const columns = [`feeling enum(${labels})`, ...more].map((definition) => {
    const [name = '', type = ''] = definition.split(' ')
    return { name, type, charset: type.startsWith('enum') ? 'utf8mb4' : null, isOptional: true, default: null }
  })
  return { columns, key: [] }
}

/** Builds the table map for a table. It includes column names and labels if `isFull` is set. */
function mapOf({ columns }: TableShape, isFull: boolean): TableMap {
  const mapped = columns.map(({ name, type }): MappedColumn => {
    const isEnum = type.startsWith('enum')
    const labels = type.match(/'[^']*'/g)?.map((label) => Buffer.from(label.slice(1, -1))) ?? []
    return {
      type: isEnum ? TYPE.enum : TYPE.long,
      meta: isEnum ? 1 : 0,
      isOptional: true,
      isUnsigned: isEnum ? null : false,
      collation: isEnum ? 255 : null,
      name: isFull ? name : null,
      labels: isFull && isEnum ? labels : null,
    }
  })
  return { database: 'test', name: 't', columns: mapped, key: isFull ? [] : null }
}

/** A fake server whose catalog returns `current`. Stored offsets survive a restart. */
function server(current: { shape: TableShape | null; fails?: boolean }) {
  const offsets = new Map<string, SourceMap>()
  const queries: string[] = []
  const start = () =>
    new TableVersions({
      charsets,
      includes: ([database]) => database === 'test',
      current: async (path) => {
        queries.push(path.join('.'))
        if (current.fails === true) throw new Error('the query failed')
        return current.shape
      },
      partition: { server: 'x' },
      offsets: Array.from(offsets, ([key, sourceOffset]) => ({
        sourcePartition: JSON.parse(key) as SourceMap,
        sourceOffset,
      })),
    })
  const save = (versions: TableVersions): void => {
    for (const { sourcePartition, sourceOffset } of versions.changes())
      if (sourceOffset === null) offsets.delete(JSON.stringify(sourcePartition))
      else offsets.set(JSON.stringify(sourcePartition), sourceOffset)
  }
  return { offsets, queries, start, save }
}

const statement = (sql: string): Statement => readStatement(sql, 'test', () => true) as Statement

const OLD = shape("'apple','orange'")
const NEW = shape("'orange','apple'")
const REORDER = statement("ALTER TABLE t MODIFY feeling enum('orange','apple')")

it.each([true, false])('labels belong to the version at a position (names in the binlog: %s)', async (isFull) => {
  const { start, save } = server({ shape: NEW })
  const first = start()
  first.add(PATH, OLD, at(100))
  expect(await first.at(mapOf(OLD, isFull), at(150))).toMatchObject(OLD)
  first.applyDdl(REORDER, at(200))
  expect(await first.at(mapOf(NEW, isFull), at(300))).toMatchObject(NEW)
  save(first)

  const again = start()
  expect(await again.at(mapOf(OLD, isFull), at(150))).toMatchObject(OLD)
  expect(await again.at(mapOf(NEW, isFull), at(250))).toMatchObject(NEW)
  again.applyDdl(REORDER, at(200))
  expect(await again.at(mapOf(NEW, isFull), at(300))).toMatchObject(NEW)
})

it('a restart between a statement and its first rows keeps what the statement has done', async () => {
  const { start, save } = server({ shape: shape("'later'") })
  const first = start()
  first.add(PATH, OLD, at(100))
  first.applyDdl(REORDER, at(200))
  save(first)
  const labels = (await start().at(mapOf(NEW, false), at(300))).columns.map(({ type }) => type)
  expect(labels).toEqual(["enum('orange','apple')"])
})

it('rows between two statements use the version between them, not the current table', async () => {
  const between = shape("'apple','orange'", 'a int')
  const { start } = server({ shape: shape("'apple','orange'", 'b int') })
  const versions = start()
  versions.add(PATH, OLD, at(100))
  versions.applyDdl(statement('ALTER TABLE t ADD a int'), at(200))
  expect((await versions.at(mapOf(between, false), at(300))).columns[1]).toMatchObject({ name: 'a' })
  versions.applyDdl(statement('ALTER TABLE t CHANGE a b int'), at(400))
  expect((await versions.at(mapOf(between, false), at(500))).columns[1]).toMatchObject({ name: 'b' })
})

it.each([true, false])(
  'a column has the type of its statement, whenever it is read (names in the binlog: %s)',
  async (isFull) => {
    // MariaDB reports `int(11)` for a column that was added as `int`.
    const current = { shape: shape("'apple','orange'", 'a int(11)') }
    const { start } = server(current)
    const versions = start()
    versions.add(PATH, OLD, at(100))
    versions.applyDdl(statement('ALTER TABLE t ADD a int'), at(200))
    expect((await versions.at(mapOf(current.shape, isFull), at(300))).columns[1]).toMatchObject({ type: 'int' })
    versions.applyDdl(statement("ALTER TABLE t MODIFY feeling enum('apple')"), at(400))
    expect((await versions.last(PATH, at(400)))?.columns[1]).toMatchObject({ type: 'int' })
  },
)

it('a table is created with IF NOT EXISTS only if there is none, although MySQL writes the statement in any case', async () => {
  const [old, renamed] = [shape("'apple'", 'a int'), shape("'apple'", 'b int')]
  const { start } = server({ shape: renamed })
  const versions = start()
  const nameAt = async (pos: number) => (await versions.at(mapOf(old, false), at(pos))).columns[1]?.name
  const create = statement("CREATE TABLE IF NOT EXISTS t (feeling enum('apple'), a int)")
  versions.applyDdl(create, at(100))
  expect(await nameAt(150)).toBe('a')
  versions.applyDdl(statement('ALTER TABLE t RENAME COLUMN a TO b'), at(200))
  versions.applyDdl(create, at(300))
  expect(await nameAt(350)).toBe('b')
  for (const [count, sql] of [
    'DROP TABLE t',
    'RENAME TABLE t TO u',
    'ALTER TABLE t RENAME u',
    'DROP DATABASE test',
  ].entries()) {
    const pos = 400 + count * 100
    versions.applyDdl(statement(sql), at(pos))
    versions.applyDdl(create, at(pos + 10))
    expect([sql, await nameAt(pos + 20)]).toEqual([sql, 'a'])
    versions.applyDdl(statement('ALTER TABLE t RENAME COLUMN a TO b'), at(pos + 30))
  }
})

it('a column that was created as JSON or FLOAT8 has the type that the server made of it', async () => {
  const versions = server({ shape: OLD }).start()
  versions.applyDdl(statement('CREATE TABLE t (doc json, number float8) CHARSET latin1'), at(100))
  const unknown = { isOptional: true, isUnsigned: null, collation: null, name: null, labels: null }
  const columns = [
    { ...unknown, type: TYPE.blob, meta: 4 },
    { ...unknown, type: TYPE.double, meta: 8 },
  ]
  const found = await versions.at({ database: 'test', name: 't', columns, key: null }, at(200))
  expect(found.columns).toMatchObject([{ name: 'doc', type: 'longtext', charset: 'utf8mb4' }, { name: 'number' }])
})

it('a table whose unique index was dropped has no key', async () => {
  const columns = [{ name: 'a', type: 'int', charset: null, isOptional: false, default: null }]
  const map = {
    ...mapOf({ columns, key: [] }, true),
    columns: [{ ...mapOf({ columns, key: [] }, true).columns[0], isOptional: false } as MappedColumn],
  }
  const versions = server({ shape: { columns, key: [] } }).start()
  versions.add(PATH, { columns, key: ['a'] }, at(100))
  versions.applyDdl(statement('ALTER TABLE t DROP INDEX a'), at(200))
  expect((await versions.at(map, at(300))).key).toEqual([])
})

it('does not continue without the columns of a table', async () => {
  const current = { shape: OLD, fails: true }
  const { start } = server(current)
  const versions = start()
  await expect(versions.at(mapOf(OLD, false), at(100))).rejects.toThrow('the query failed')
  current.fails = false
  expect(await versions.at(mapOf(OLD, false), at(100))).toMatchObject(OLD)
})

it('says what to do when the columns at a position are unknown', async () => {
  const { start } = server({ shape: shape("'apple'", 'a int', 'b int') })
  await expect(start().at(mapOf(OLD, false), at(100))).rejects.toThrow(/binlog_row_metadata=FULL/)
  expect((await start().at(mapOf(OLD, true), at(100))).columns[0]).toMatchObject({ type: "enum('apple','orange')" })
})

it('stores nothing for dropped tables that are not captured', () => {
  const { offsets, queries, start, save } = server({ shape: OLD })
  const versions = start()
  for (let number = 0; number < 10_000; number++) {
    const table = `other.t${number}`
    expect(versions.applyDdl(statement(`CREATE TABLE ${table} (id int)`), at(number))).toEqual([])
    versions.applyDdl(statement(`DROP TABLE ${table}`), at(number))
  }
  save(versions)
  expect([offsets.size, queries.length]).toEqual([0, 0])
})

it('keeps only as many versions as fit in one record', async () => {
  const { offsets, start, save } = server({ shape: OLD })
  const versions = start()
  for (let number = 0; number < 50; number++) {
    const names = Array.from({ length: 300 }, (_, column) => `column_${number}_${column} int`)
    versions.add(PATH, shape("'a'", ...names), at(number))
  }
  save(versions)
  const text = String([...offsets.values()][0]?.['versions'])
  expect(text.length).toBeLessThan(500_000)
  expect((JSON.parse(text) as TableShape[]).at(-1)?.columns).toHaveLength(301)
  expect((await start().last(PATH, at(100)))?.columns[300]?.name).toBe('column_49_299')
})
