// Runs random migrations. After each one, the test inserts a row and takes a snapshot, which provides the expected key,
// schema and values from the catalog.
//
// The connector reads the binlog only after the last migration, so it cannot rely on the catalog. It also restarts
// along the way. Its records must match the snapshots.
import type { SourceRecord, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import type { Connection, RowDataPacket } from 'mysql2/promise'
import { describe, expect, inject, it, onTestFinished } from 'vitest'
import { valueOf } from '../../../cdc/test/records.ts'
import { drawOf } from '../../../connect/test/draw.ts'
import { type Flavour, useDatabase } from '../databases.ts'
import { Migrations } from './migrations.ts'

const FIRST_SEED = 1000 * Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: 4 * inject('depth') }, (_, round) => FIRST_SEED + round)
const STEPS = 15
const SETTINGS = { 'table.include.list': 'shop.t' }

async function nextRow(run: SourceRun, operation: string): Promise<unknown> {
  for (;;) {
    const record = (await run.take(1, 30_000))[0] as SourceRecord
    const schema = record.value.schema?.fields?.find(({ name }) => name === 'after')?.schema
    if (valueOf(record)?.op === operation) return { key: record.key, schema, row: valueOf(record)?.after }
  }
}

/** Generates random migrations until the server accepts one, and returns its SQL. */
async function migrate(sql: Connection, migrations: Migrations): Promise<string> {
  const [rows] = await sql.query<RowDataPacket[]>(
    "SELECT COLUMN_NAME AS name FROM information_schema.COLUMNS WHERE TABLE_SCHEMA = 'shop' AND TABLE_NAME = 't' ORDER BY ORDINAL_POSITION",
  )
  const columns = rows.map((row) => String(row['name'])).filter((name) => name !== 'id')
  for (let attempt = 1; ; attempt++) {
    const statements = rows.length === 0 ? [migrations.createTable()] : migrations.next(columns)
    try {
      for (const statement of statements) await sql.query(statement)
      return statements.join(';\n')
    } catch (error) {
      if (attempt === 200) throw error
    }
  }
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  it.each(SEEDS)('tracks a table as the catalog has it, with seed %i', async (seed) => {
    const draw = drawOf(seed)
    await database.run(`SET GLOBAL binlog_row_metadata = ${seed % 4 === 3 ? 'FULL' : 'DEFAULT'}`)
    await database.empty('shop')
    const sql = await database.connect()
    onTestFinished(() => sql.destroy())
    await sql.query('USE shop')
    await sql.query("SET time_zone = '+00:00', sql_mode = 'STRICT_ALL_TABLES'")
    if (flavour === 'mariadb') await sql.query('SET check_constraint_checks = 0')

    const migrations = new Migrations(draw)
    const steps: { readonly ddl: string; readonly row: unknown }[] = []
    await sql.query('CREATE TABLE t (id int PRIMARY KEY)')
    await sql.query('INSERT INTO t VALUES (0)')
    let offsets = await initialOffsets()
    await sql.query(seed % 2 === 0 ? 'DROP TABLE t' : 'DELETE FROM t')
    for (let id = 1; id <= STEPS; id++) {
      const ddl = await migrate(sql, migrations)
      await sql.query(`INSERT IGNORE INTO t (id) VALUES (${id})`)
      steps.push({ ddl, row: await snapshotRow() })
      await sql.query('DELETE FROM t')
    }

    let history = ''
    while (steps.length > 0) {
      await using run = await database.source('shop', SETTINGS, { offsets })
      for (const { ddl, row } of steps.splice(0, draw(1, STEPS))) {
        history += `${ddl};\n`
        expect(await nextRow(run, 'c').catch(String), `After:\n${history}`).toEqual(row)
      }
      await run.commit()
      offsets = run.offsets
    }
  })

  async function initialOffsets(): Promise<SourceRun['offsets']> {
    await using run = await database.source('shop', SETTINGS)
    await run.take(1)
    await database.run('INSERT INTO shop.t VALUES (-1)')
    await run.take(1)
    await run.commit()
    return run.offsets
  }

  async function snapshotRow(): Promise<unknown> {
    await using run = await database.source('shop', { ...SETTINGS, 'snapshot.mode': 'initial_only' })
    return await nextRow(run, 'r')
  }
})
