import { isDeepStrictEqual } from 'node:util'
import type { SourceRun } from '@millrace/connect'
import { HAS_SERVERS, type TestServer } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type Draw, drawOf } from '../../connect/test/draw.ts'
import { batchSeeds } from '../../connect/test/random-batches.ts'
import { commitUntil, createDatabase, type Database, skipAhead, startServer } from './databases.ts'

const TABLE = `
  CREATE TABLE t (id integer, name text, list text DEFAULT 'it''s', PRIMARY KEY (list, id) DEFERRABLE INITIALLY DEFERRED);
  ALTER TABLE t REPLICA IDENTITY FULL; INSERT INTO t VALUES (1, 'a'), (2, 'b'), (3, 'c')`
const PASS_THROUGH = "UPDATE t SET id = 2 WHERE name = 'a'; UPDATE t SET id = 7 WHERE name = 'a'"
const END = "INSERT INTO t VALUES (99, 'end')"
const TRUNCATIONS = { 'skipped.operations': 'none' }

/** A consumer's copy of the table, which holds the last record of each key. */
class Copy {
  readonly rows = new Map<number, unknown>()
  readonly operations: string[] = []

  async readUntil(run: SourceRun, isDone: () => boolean): Promise<void> {
    while (!isDone()) {
      skipAhead(30_000)
      for (const { key, value } of await run.take(1, 40_000)) {
        const event = value.value as { readonly op: string; readonly after: unknown } | null
        if (event?.op === 't') this.rows.clear()
        else this.rows.set((key as { value: { id: number } }).value.id, event?.after)
        if (event !== null) this.operations.push(event.op)
      }
    }
  }

  /** Consumes records until the copy matches the table. Rejects if the records run out first. */
  async catchUp(run: SourceRun, { sql }: Database): Promise<void> {
    const expected = new Set((await sql.query('SELECT * FROM t')).rows)
    await this.readUntil(run, () => isDeepStrictEqual(new Set([...this.rows.values()].filter(Boolean)), expected))
  }
}

/** Generates a transaction from a small set of keys and names, so that rows often share a key or are identical. */
function randomTransaction(draw: Draw): string {
  const statements = Array.from({ length: draw(1, 6) }, () => {
    const row = `ctid = (SELECT ctid FROM t ORDER BY id, name OFFSET ${draw(0, 4)} LIMIT 1)`
    return [
      `INSERT INTO t VALUES (${draw(1, 5)}, '${draw(1, 2)}')`,
      `UPDATE t SET id = ${draw(1, 5)} WHERE ${row}`,
      `UPDATE t SET name = '${draw(1, 2)}' WHERE ${row}`,
      'UPDATE t SET id = id % 5 + 1',
    ][draw(0, 3)]
  })
  const loser = `t.ctid ${draw(0, 2) === 0 ? '<' : '>'} other.ctid`
  return `${statements.join(';')}; DELETE FROM t USING t other WHERE t.id = other.id AND ${loser}`
}

describe.skipIf(!HAS_SERVERS)('the topic of a table with a deferrable key', () => {
  let server: TestServer
  beforeAll(async () => {
    server = await startServer('postgres')
  })
  afterAll(() => server[Symbol.asyncDispose]())

  it.each([
    [0, 'UPDATE t SET id = id + 1'],
    [0, 'UPDATE t SET id = 4 - id'],
    [0, 'UPDATE t SET id = id + 1; UPDATE t SET id = id + 1'],
    [0, "INSERT INTO t VALUES (2, 'new'); DELETE FROM t WHERE name = 'b'"],
    [
      0,
      "UPDATE t SET id = 2 WHERE name = 'a'; UPDATE t SET name = 'x' WHERE name = 'b'; UPDATE t SET id = 7 WHERE name = 'x'",
    ],
    [1, PASS_THROUGH],
    [2, "UPDATE t SET name = 'same'; COMMIT; UPDATE t SET id = id + 1"],
    [1, "INSERT INTO t VALUES (2, 'new'); ANALYZE t; DELETE FROM t WHERE name = 'b'"],
  ])('has all rows, of which %i are read again, after %s', async (reads, statements) => {
    await using database = await createDatabase(server, TABLE)
    await using run = await database.read()
    const copy = new Copy()
    await copy.catchUp(run, database)
    await database.sql.query(`${statements}; ${END}`)
    await copy.catchUp(run, database)
    expect(copy.operations.filter((operation) => operation === 'r')).toHaveLength(3 + reads)
    // Wait until the offset no longer marks the table as needing a reread.
    await commitUntil(run, () => !JSON.stringify(run.offsets).includes('[0'))
  })

  it.each([
    [0, 'is unchanged', 'SELECT'],
    [0, 'is updated', "UPDATE t SET name = 'x' WHERE id = 3"],
    [1, 'is replaced', `DROP TABLE t; ${TABLE}`],
  ])('gets a row back after a restart, with %i truncate events if the table %s', async (truncates, _, meanwhile) => {
    await using database = await createDatabase(server, TABLE)
    const copy = new Copy()
    await using first = await database.read()
    await copy.catchUp(first, database)
    await database.sql.query(`${PASS_THROUGH}; ${END}`)
    await copy.readUntil(first, () => copy.rows.has(99))
    await first.commit()
    await first.stop()
    await database.sql.query(meanwhile)
    await using second = await database.read(TRUNCATIONS, { offsets: first.offsets })
    await copy.catchUp(second, database)
    expect(copy.rows.get(2)).toMatchObject({ name: 'b' })
    expect(copy.operations.filter((operation) => operation === 't')).toHaveLength(truncates)
  })

  it('gets a row back, masked and without a truncate event, if too many keys are suspect', async () => {
    await using database = await createDatabase(server, TABLE)
    await using run = await database.read({ ...TRUNCATIONS, 'column.mask.with.3.chars': 'public.t.name' })
    await run.take(3)
    await database.sql.query(
      `INSERT INTO t SELECT generate_series(100, 10099); DELETE FROM t WHERE id > 99; ${PASS_THROUGH}; ${END}`,
    )
    await run.take(30_000, 40_000)
    const copy = new Copy()
    await copy.readUntil(run, () => copy.rows.has(99) && Boolean(copy.rows.get(2)))
    expect(copy.rows.get(2)).toMatchObject({ name: '***' })
    expect(copy.operations).not.toContain('t')
  })

  it('gets only the rows of suspect keys from an overridden snapshot query', async () => {
    await using database = await createDatabase(server, TABLE)
    await using run = await database.read({
      'snapshot.select.statement.overrides': 'public.t',
      'snapshot.select.statement.overrides.public.t': 'SELECT * FROM t ORDER BY id DESC',
    })
    const copy = new Copy()
    await copy.catchUp(run, database)
    await database.sql.query(`${PASS_THROUGH}; ${END}`)
    await copy.catchUp(run, database)
    expect(copy.operations.filter((operation) => operation === 'r')).toHaveLength(3 + 1)
  })

  it.each(batchSeeds(1))('has all rows after each random transaction (seed %i)', async (seed) => {
    await using database = await createDatabase(server, TABLE)
    await using run = await database.read()
    const [copy, draw] = [new Copy(), drawOf(seed)]
    await copy.catchUp(run, database)
    for (let end = 100; end < 130; end++) {
      await database.sql.query(`DELETE FROM t WHERE id > 99; ${randomTransaction(draw)}; INSERT INTO t VALUES (${end})`)
      await expect(copy.catchUp(run, database)).resolves.toBeUndefined()
    }
  })
})
