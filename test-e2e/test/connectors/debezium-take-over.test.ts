// Starts our worker on the topics of a Kafka Connect cluster that ran Debezium. Needs Java, Maven and real databases.
import { spawnSync } from 'node:child_process'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import type { DatabaseName } from '../../src/databases/connection.ts'
import { startDatabase } from '../../src/debezium/database.ts'
import { type ChangeRecord, reached, Reader } from '../../src/debezium/reader.ts'

const hasMaven = HAS_SERVERS && spawnSync('mvn', ['-version']).status === 0
const TABLES = ['CREATE TABLE progress (id int PRIMARY KEY)', 'CREATE TABLE orders (id int PRIMARY KEY)']

/** The operation and the id of each change. */
function changesIn(records: readonly ChangeRecord[]): readonly string[] {
  return records
    .filter(({ topic }) => topic.endsWith('.orders'))
    .map(({ value }) => {
      const { payload } = JSON.parse(value ?? '') as { payload: { op: string; after: { id: number } } }
      return `${payload.op} ${payload.after.id}`
    })
}

describe.skipIf(!hasMaven).each(['postgres', 'mysql', 'mariadb'] as const)('%s', (name: DatabaseName) => {
  it('goes on where Debezium has stopped, without a lost or repeated row', async () => {
    await using database = await startDatabase(name)
    await database.run([...TABLES, 'INSERT INTO orders VALUES (1), (2)'])
    await using reader = await Reader.start('debezium')
    await reader.capture(database, [{ name: 'shop', tables: ['orders'], settings: {} }], 0)
    await reached(database, [reader])
    await database.run(['INSERT INTO orders VALUES (3), (4)'])
    await reached(database, [reader])

    await reader.replaceWorker('millrace', () => database.run(['INSERT INTO orders VALUES (5), (6)']))
    await database.run(['INSERT INTO orders VALUES (7)'])
    await reached(database, [reader])
    const [recording] = await reader.recordings()
    expect(recording).toMatchObject({ failure: null })
    expect(changesIn(recording?.records ?? [])).toEqual(['r 1', 'r 2', 'c 3', 'c 4', 'c 5', 'c 6', 'c 7'])
  })
})
