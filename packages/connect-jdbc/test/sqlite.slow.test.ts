import { mkdtempSync, rmSync } from 'node:fs'
import { DatabaseSync, type SQLOutputValue } from 'node:sqlite'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describeMigrations } from './suites/migration-suite.ts'
import { describeOrder } from './suites/order-suite.ts'
import type { Place } from './suites/place.ts'
import { describeSink } from './suites/sink-suite.ts'
import { describeSource } from './suites/source-suite.ts'

async function openFile(): Promise<Place> {
  const folder = mkdtempSync(join(tmpdir(), 'connect-jdbc-'))
  const file = join(folder, 'test.db')
  const database = new DatabaseSync(file, { timeout: 1_000 })
  return {
    url: `jdbc:sqlite:${file}`,
    looseText: 'TEXT COLLATE NOCASE',
    timestamp: 'TIMESTAMP',
    async ask(sql) {
      const statement = database.prepare(sql)
      statement.setReadBigInts(true)
      const text = (value: SQLOutputValue): string | null => (value === null ? null : String(value))
      return statement
        .all()
        .map((row) => Object.fromEntries(Object.entries(row).map(([name, value]) => [name, text(value)])))
    },
    async [Symbol.asyncDispose]() {
      database.close()
      rmSync(folder, { recursive: true })
    },
  }
}

describeSink(openFile)
describeOrder(openFile, 12)
describeMigrations(openFile)
describeSource(openFile)
