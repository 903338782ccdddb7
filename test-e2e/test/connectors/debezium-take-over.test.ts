// Starts our worker on the topics of a Kafka Connect cluster that ran Debezium. Needs Java, Maven and real databases.
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import { DATABASES } from '../../src/harness/databases/connection.ts'
import { type Database, startDatabase } from '../../src/compat/debezium/database.ts'
import { HAS_MAVEN } from '../../src/compat/debezium/java-libraries.ts'
import { type ChangeRecord, reached, Reader, type Recording } from '../../src/compat/debezium/reader.ts'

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

describe.skipIf(!HAS_SERVERS || !HAS_MAVEN)('our worker in the place of Kafka Connect with Debezium', () => {
  let recordings: readonly Recording[]

  // One worker reads all databases, because the start of Kafka Connect takes most of the time.
  beforeAll(async () => {
    // Disable the optimizing JIT compiler, which does not pay off in such a short run.
    vi.stubEnv('JAVA_TOOL_OPTIONS', '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC')
    await using stack = new AsyncDisposableStack()
    const databases: Database[] = []
    for (const name of DATABASES) databases.push(stack.use(await startDatabase(name)))
    const run = async (statements: readonly string[]): Promise<void> =>
      void (await Promise.all(databases.map((database) => database.run(statements))))
    await run([...TABLES, 'INSERT INTO orders VALUES (1), (2)'])
    const reader = stack.use(await Reader.start('debezium'))
    for (const database of databases)
      await reader.capture(database, [{ name: database.name, tables: ['orders'], settings: {} }], 0)
    await reached({ run }, [reader])
    await run(['INSERT INTO orders VALUES (3), (4)'])
    await reached({ run }, [reader])

    await reader.replaceWorker('millrace', () => run(['INSERT INTO orders VALUES (5), (6)']))
    await run(['INSERT INTO orders VALUES (7)'])
    await reached({ run }, [reader])
    recordings = await reader.recordings()
  })

  it.each(DATABASES)('goes on where Debezium has stopped, without a lost or repeated row: %s', (name) => {
    const recording = recordings.find(({ capture }) => capture === name)
    expect(recording).toMatchObject({ failure: null })
    expect(changesIn(recording?.records ?? [])).toEqual(['r 1', 'r 2', 'c 3', 'c 4', 'c 5', 'c 6', 'c 7'])
  })
})
