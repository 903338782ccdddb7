import { DatabaseSync } from 'node:sqlite'
import { addFunctions } from '../../src/engine/functions.ts'
import { createIndexes, rewriteWithIndexes } from '../../src/engine/joins.ts'
import { TopicTables } from '../../src/engine/tables.ts'

/** The keys and values of each topic. */
export type Topics = Readonly<Record<string, readonly (readonly [key: string | null, value: string])[]>>

/** Runs a statement in this process, and returns its rows. */
export function runStatement(sql: string, topics: Topics = {}): readonly (readonly unknown[])[] {
  using db = new DatabaseSync(':memory:')
  const withOwnErrors = addFunctions(db, () => {})
  const tables = new TopicTables(db)
  for (const [topic, records] of Object.entries(topics)) {
    tables.create(topic)
    tables.insert({ topic, rows: records.map((record, at) => [0, at, null, ...record, '{}', null]), fields: null })
  }
  const rewritten = rewriteWithIndexes(sql, { topics: tables.topics })
  return withOwnErrors(() => {
    createIndexes(db, rewritten.indexes)
    return db.prepare(rewritten.sql).all().map(Object.values)
  })
}
