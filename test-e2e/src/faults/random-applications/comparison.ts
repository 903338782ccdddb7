import type { Row, Sql } from '../../harness/databases/connection.ts'
import { NOTES } from './application.ts'
import { topicOf } from './connectors.ts'
import type { Column, Table, TextRow, World } from './dialect.ts'
import type { Replay } from './replay.ts'

/** Debezium's placeholder for a large value that an update did not change. */
const UNAVAILABLE = '__debezium_unavailable_value'

/** Describes how the topics and the target database differ from the source. */
export async function differences(world: World, tables: Iterable<Table>, replay: Replay): Promise<readonly string[]> {
  await using source = await world.connect('source')
  await using target = await world.connect('target')
  const found = [await ofNotes(source, replay.rowsOf(topicOf(world, NOTES), NOTES), replay)]
  for (const table of tables) {
    const rows = await rowsOf(source, table)
    found.push(ofTopic(table, rows, replay.rowsOf(topicOf(world, table.name), table.name)))
    if (table.hasTarget) found.push(ofTarget(table, rows, await rowsOf(target, table)))
  }
  return found.flat()
}

function rowsOf(sql: Sql, { name, columns }: Table): Promise<readonly TextRow[]> {
  const texts = columns.map((column) => `${column.kind.expected(column.name)} AS ${column.name}`)
  return sql.query<TextRow>(`SELECT ${['id', 'epoch', ...texts].join(', ')} FROM ${name}`)
}

function ofTarget({ name, columns }: Table, rows: readonly TextRow[], copies: readonly TextRow[]): readonly string[] {
  const stored = new Map(copies.map((row) => [String(row['id']), row]))
  const names = ['epoch', ...columns.map((column) => column.name)]
  const found = rows.flatMap((row) => {
    const id = String(row['id'])
    const own = stored.get(id)
    if (own === undefined) return [`${id}: missing`]
    stored.delete(id)
    const wrong = names.filter((field) => own[field] !== row[field])
    return wrong.map((field) => `${id}: ${field} is ${own[field]} instead of ${row[field]}`)
  })
  return [...found, ...[...stored.keys()].map((id) => `${id}: surplus`)].map((problem) => `target ${name} ${problem}`)
}

function ofTopic(table: Table, rows: readonly TextRow[], replayed: ReadonlyMap<string, Row>): readonly string[] {
  const { name, columns, key } = table
  const keyColumns = columns.filter((column) => key.includes(column.name))
  const found: string[] = []
  const read = new Map<string, Row>()
  for (const [own, row] of replayed) {
    const id = [row['id'], ...keyColumns.map((column) => actual(row, column))].join()
    if (read.has(id)) found.push(`${id}: twice, also as ${own}`)
    read.set(id, row)
  }
  for (const row of rows) {
    const id = [row['id'], ...keyColumns.map((column) => expected(row, column))].join()
    const own = read.get(id)
    read.delete(id)
    if (own === undefined) found.push(`${id}: missing`)
    else found.push(...ofRecord(row, own, columns).map((problem) => `${id}: ${problem}`))
  }
  for (const id of read.keys()) found.push(`${id}: surplus`)
  return found.map((problem) => `topic ${name} ${problem}`)
}

function ofRecord(row: TextRow, own: Row, columns: readonly Column[]): readonly string[] {
  if (String(own['epoch']) !== String(row['epoch']))
    return [`epoch is ${String(own['epoch'])} instead of ${row['epoch']}`]
  return columns.flatMap((column) => {
    // Skip the column if the topic cannot know its value. That is the case if the column was altered after the row's
    // last write, because ALTER TABLE emits no row changes. It is also the case for an unchanged large value, which the
    // database does not log.
    if (column.since > Number(row['epoch']) || own[column.name] === UNAVAILABLE) return []
    const [is, should] = [actual(own, column), expected(row, column)]
    return is === should ? [] : [`${column.name} (${column.kind.sql}) is ${is} instead of ${should}`]
  })
}

function actual(row: Row, { name, kind }: Column): string | null {
  const value = row[name]
  if (value === null) return null
  if (value === undefined) return 'no such column'
  const given = Array.isArray(value) || typeof value !== 'object' ? kind.actual(value) : JSON.stringify(value)
  return kind.normal?.(given) ?? given
}

function expected(row: TextRow, { name, kind }: Column): string | null {
  const value = row[name] ?? null
  return value === null ? null : (kind.normal?.(value) ?? value)
}

/**
 * Compares the topic of the keyless `notes` table with the source, and checks the logical messages that accompany its
 * rows. Duplicates after a crash are allowed.
 */
async function ofNotes(source: Sql, replayed: ReadonlyMap<string, Row>, replay: Replay): Promise<readonly string[]> {
  const entries = (rows: Iterable<Row>): Set<string> => new Set(Array.from(rows, ({ entry }) => String(entry)))
  const committed = entries(await source.query(`SELECT entry FROM ${NOTES}`))
  const read = entries(replayed.values())
  const without = (all: Set<string>, some: Set<string>): string[] => [...all].filter((item) => !some.has(item))
  return [
    ...without(committed, read).map((entry) => `topic ${NOTES} ${entry}: missing`),
    ...without(read, committed).map((entry) => `topic ${NOTES} ${entry}: surplus`),
    ...without(replay.announced, replay.messages).map((entry) => `topic message ${entry}: missing`),
    ...without(replay.messages, committed).map((entry) => `topic message ${entry}: surplus`),
  ]
}
