import { assert } from 'vitest'
import { jdbcSource } from '../../../../packages/connect/connect-jdbc/src/index.ts'
import { mariadb, mysql } from '../../../../packages/connect/connect-mysql/src/index.ts'
import { postgres } from '../../../../packages/connect/connect-postgres/src/index.ts'
import {
  type Data,
  type Properties,
  runSource,
  type SourceRun,
} from '../../../../packages/connect/connect/src/index.ts'
import { connectionSettings } from '../../../src/harness/databases/connection.ts'
import { type Database, insertRows, LAST_ID } from './database.ts'
import { field, type Outcomes, type Sample } from './samples.ts'
import type { Cell } from './values.ts'

const TOLERANT = { 'topic.prefix': 'matrix', 'errors.tolerance': 'all' }

const CDC_SETTINGS: Readonly<Record<string, Properties>> = {
  default: {},
  text: {
    'decimal.handling.mode': 'string',
    'time.precision.mode': 'isostring',
  },
  millis: { 'time.precision.mode': 'connect', 'hstore.handling.mode': 'map' },
  nanos: { 'time.precision.mode': 'nanoseconds' },
}

const JDBC_SETTINGS: Readonly<Record<string, Properties>> = {
  default: {},
  text: { 'timestamp.granularity': 'micros_iso_datetime_string' },
  numbers: { 'timestamp.granularity': 'micros_long', 'numeric.mapping': 'best_fit' },
}

const TABLE = { 'table.whitelist': 'matrix' }
const QUERY = { query: 'SELECT m.*, c.id AS unmatched FROM matrix m LEFT JOIN copied c ON c.id = m.id' }

/** Reads the table with each source and each group of settings. */
export class Sources {
  private readonly database: Database
  private readonly cells: readonly Cell[]
  private readonly outcomes: Outcomes
  private runs = 0

  constructor(database: Database, cells: readonly Cell[], outcomes: Outcomes) {
    this.database = database
    this.cells = cells
    this.outcomes = outcomes
  }

  async read(): Promise<readonly Sample[]> {
    const samples: Sample[] = []
    for (const [name, settings] of Object.entries(JDBC_SETTINGS)) {
      await using table = await this.poll({ ...settings, ...TABLE })
      await using query = await this.poll({ ...settings, ...QUERY })
      samples.push(...this.alike(await this.take(table, `table ${name}`), await this.take(query, `query ${name}`)))
    }
    for (const [name, settings] of Object.entries(CDC_SETTINGS)) {
      await using run = await this.capture(settings)
      const snapshot = await this.take(run, `snapshot ${name}`)
      await this.database.sql.query('TRUNCATE TABLE matrix')
      await insertRows(this.database.sql, this.cells)
      samples.push(...this.alike(snapshot, await this.take(run, `log ${name}`)))
    }
    return samples
  }

  private poll(settings: Properties): Promise<SourceRun> {
    const mode = { mode: 'incrementing', 'incrementing.column.name': 'id' }
    return runSource(jdbcSource, { 'connection.url': this.database.url, ...TOLERANT, ...mode, ...settings })
  }

  private capture(settings: Properties): Promise<SourceRun> {
    const { name, server } = this.database
    const tables = { 'table.include.list': '.*[.]matrix', 'skipped.operations': 't' }
    const all = { ...connectionSettings(server), ...TOLERANT, ...tables, ...settings }
    if (name !== 'postgres') return runSource({ mysql, mariadb }[name], { ...all, 'include.schema.changes': 'false' })
    const slot = `matrix_${this.runs++}`
    return runSource(postgres, { ...all, 'database.dbname': 'test', 'slot.name': slot, 'publication.name': slot })
  }

  private async take(run: SourceRun, route: string): Promise<readonly Sample[]> {
    const rows = await takeRows(run)
    let rejections = run.rejected.length - (this.cells.length + 1 - rows.size)
    return this.cells.flatMap((cell) => {
      const row = rows.get(cell.id)
      const sample = { cell, routes: [route], isChangeEvent: /^(snapshot|log)/.test(route) }
      if (row !== undefined && route.startsWith('query')) assert.isTrue(field(row, 'unmatched').schema?.optional)
      if (row !== undefined && asksForLoss(route, cell)) return []
      if (row !== undefined) return { ...sample, ...field(row, cell.column) }
      this.outcomes.refuse(sample, 'source', { error: run.rejected[rejections++]?.error, column: cell.column })
      return []
    })
  }

  /** Checks that two ways of reading with one connector yield the same schemas and values. */
  private alike(first: readonly Sample[], second: readonly Sample[]): readonly Sample[] {
    assert.deepEqual(
      second.map(({ cell }) => cell),
      first.map(({ cell }) => cell),
    )
    for (const [at, sample] of second.entries()) {
      const [actual, expected] = [sample, first[at]!].map(({ value, schema }) => [value, schema])
      this.outcomes.compare(sample, 'source', { actual, expected })
    }
    return [...first, ...second]
  }
}

/** Whether the route's settings ask for the nearest value. */
function asksForLoss(route: string, { type, sql }: Cell): boolean {
  if (route.endsWith(' millis')) return /time(?!stamptz|tz)/.test(type) && /\.\d{3}0*[1-9]/.test(sql)
  return route.endsWith(' numbers') && sql.includes('1234567890.12345678')
}

async function takeRows(run: SourceRun): Promise<ReadonlyMap<unknown, Data>> {
  const rows = new Map<unknown, Data>()
  while (!rows.has(LAST_ID))
    for (const { value } of await run.take(1, 150_000)) {
      const row = value.schema?.name?.endsWith('.Envelope') === true ? field(value, 'after') : value
      rows.set(field(row, 'id').value, row)
    }
  return rows
}
