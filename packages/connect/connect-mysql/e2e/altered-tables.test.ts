import type { SourcePosition, SourceRun } from '@millrace/connect'
import { HAS_SERVERS, onlyIf } from '@millrace/test-servers'
import { beforeAll, describe, expect, it } from 'vitest'
import { drain } from '../../cdc/test/records.ts'
import { type Flavour, rowsOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)
  beforeAll(async () => {
    // With minimal row metadata in the binlog, the connector must derive the columns from DDL statements.
    await database.run(`SET GLOBAL binlog_row_metadata = ${flavour === 'mysql' ? 'MINIMAL' : 'NO_LOG'}`)
  })

  it.each(['CHANGE a b int, CHANGE b a int', 'RENAME COLUMN a TO b, RENAME COLUMN b TO a'])(
    'tracks columns that have swapped their names: %s',
    async (change) => {
      await database.empty('swapped')
      await database.run('CREATE TABLE swapped.t (id int PRIMARY KEY, a int, b int)')
      await using run = await database.source('swapped', { 'snapshot.mode': 'no_data' })
      await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
      await database.run('INSERT INTO swapped.t (id, a, b) VALUES (1, 10, 20)')
      await run.take(1)
      await database.run(`ALTER TABLE swapped.t ${change}`, 'INSERT INTO swapped.t (id, a, b) VALUES (2, 10, 20)')
      expect(rowsOf(await run.take(1))).toEqual([{ id: 2, a: 10, b: 20 }])
    },
  )

  it.each([
    ['latin1', 'CONVERT TO CHARACTER SET utf8mb4'],
    ['utf8mb4', 'MODIFY name varchar(80)'],
    ['utf8mb4', 'DROP name, ADD name varchar(40)'],
    ['latin1', 'CHARSET utf8mb4, ADD more int, MODIFY name varchar(41)'],
  ])('reads text after a table in %s was altered: %s', async (charset, change) => {
    await database.empty('texts')
    await database.run(
      `CREATE TABLE texts.t (id int PRIMARY KEY, name varchar(40) CHARACTER SET latin1) CHARACTER SET ${charset}`,
    )
    await using run = await database.source('texts', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run("INSERT INTO texts.t VALUES (1, 'Zoë')")
    expect(rowsOf(await run.take(1))).toEqual([{ id: 1, name: 'Zoë' }])
    await database.run(`ALTER TABLE texts.t ${change}`, "INSERT INTO texts.t (id, name) VALUES (2, 'Zoë')")
    expect(rowsOf(await run.take(1))).toMatchObject([{ id: 2, name: 'Zoë' }])
  })

  /** Includes a table that was written to, and then altered, after the connector's offset. */
  async function includeAltered(mode: string): Promise<SourceRun> {
    await database.empty('included')
    await database.run(...['t', 'late'].map((name) => `CREATE TABLE included.${name} (id int PRIMARY KEY, n int)`))
    await using first = await database.source('included', {
      'snapshot.mode': mode,
      'table.exclude.list': 'included.late',
    })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('INSERT INTO included.t VALUES (1, 1)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run(
      'INSERT INTO included.late VALUES (2, 2)',
      'ALTER TABLE included.late MODIFY n bigint',
      'INSERT INTO included.late VALUES (3, 3)',
    )
    return database.source('included', { 'snapshot.mode': mode }, { offsets: first.offsets })
  }

  it('skips changes whose columns are unknown if their table is to be repaired', async () => {
    await using run = await includeAltered('initial')
    expect(rowsOf(await run.take(1))).toEqual([{ id: 3, n: 3 }])
    expect(rowsOf(await run.take(1))).toEqual([{ id: 2, n: 2 }])
  })

  it('repairs only the table whose columns are unknown', async () => {
    await database.empty('local')
    await database.run(...['t', 'late'].map((name) => `CREATE TABLE local.${name} (id int PRIMARY KEY, n int)`))
    await database.run('INSERT INTO local.t VALUES (1, 1)')
    const first = await database.source('local', { 'table.exclude.list': 'local.late' })
    await expect.poll(() => drain(first)).toMatch(/^reading changes/)
    await first.stop()
    const second = await database.source('local', {}, { offsets: first.offsets })
    await expect.poll(() => drain(second)).toMatch(/^reading changes/)
    await second.stop()
    await database.run('INSERT INTO local.late VALUES (2, 2)', 'ALTER TABLE local.late MODIFY n bigint')
    await using third = await database.source('local', {}, { offsets: second.offsets })
    expect(rowsOf(await third.take(1))).toEqual([{ id: 2, n: 2 }])
    await expect.poll(() => drain(third)).toMatch(/^reading changes[^;]*$/)
    expect(database.topics.filter(({ topic }) => topic.endsWith('.local.t'))).toHaveLength(1)
  })

  it('fails at changes whose columns are unknown if their table counts as whole', async () => {
    const run = await includeAltered('no_data')
    await expect(run.take(1)).rejects.toThrow('had at this position of the binlog are unknown')
  })

  const twoPhases = onlyIf(flavour === 'mariadb', 'only MariaDB logs ALTER TABLE in two phases')
  it.each(['OFF', 'ON'])('knows older columns with binlog_alter_two_phase=%s', twoPhases, async (isOn) => {
    await database.empty('phases')
    await database.run('CREATE TABLE phases.t (id int PRIMARY KEY)')
    const first = await database.source('phases', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => first.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('INSERT INTO phases.t VALUES (1)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run(
      `SET binlog_alter_two_phase = ${isOn}`,
      'ALTER TABLE phases.t ADD a int',
      'INSERT INTO phases.t VALUES (2, 10)',
      'ALTER TABLE phases.t ADD b int',
    )
    await using second = await database.source('phases', {}, { offsets: first.offsets })
    expect(rowsOf(await second.take(1))).toEqual([{ id: 2, a: 10 }])
  })

  const collations = onlyIf(flavour === 'mariadb', 'only MariaDB has the uca1400 collations')
  it.each([
    ['ALTER TABLE named.t MODIFY a varchar(9) COLLATE uca1400_ai_ci'],
    ['CREATE OR REPLACE TABLE named.t (a varchar(9)) COLLATE uca1400_ai_ci'],
    ['SET NAMES latin1', "ALTER TABLE named.t MODIFY a enum('Zoë')"],
  ])('reads text after %s', collations, async (...statements) => {
    await database.empty('named')
    await database.run('CREATE TABLE named.t (a varchar(9))')
    await using run = await database.source('named', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run(...statements, "INSERT INTO named.t VALUES ('Zoë')")
    // A replaced table without a key gets a truncate event.
    const expected = [...(statements[0].startsWith('CREATE') ? [null] : []), { a: 'Zoë' }]
    expect(rowsOf(await run.take(expected.length))).toEqual(expected)
  })

  const sequenceNumbers = onlyIf(flavour === 'mariadb', 'only MariaDB has gtid_seq_no')
  it('does not reuse the columns of an earlier binlog', sequenceNumbers, async () => {
    await database.empty('reset')
    await database.run(
      "CREATE TABLE reset.t (id int PRIMARY KEY, a enum('new', 'paid'))",
      "INSERT INTO reset.t VALUES (1, 'new')",
    )
    const session = async (offsets: readonly SourcePosition[], ...statements: readonly string[]) => {
      await using run = await database.source('reset', { 'snapshot.mode': 'when_needed' }, { offsets })
      const rows = rowsOf(await run.take(1))
      await database.run(...statements)
      await run.take(1)
      await run.commit()
      return { rows, offsets: run.offsets }
    }
    const first = await session([], 'DELETE FROM reset.t')
    await database.run(
      "INSERT INTO reset.t VALUES (1, 'new')",
      'RESET MASTER',
      'CREATE TABLE reset.other (id int PRIMARY KEY)',
    )
    const labels = "ALTER TABLE reset.t MODIFY a enum('open', 'new', 'paid')"
    const second = await session(first.offsets, labels, "INSERT INTO reset.t VALUES (2, 'new')")
    await database.run('SET gtid_seq_no = 100000', "INSERT INTO reset.t VALUES (3, 'new')")
    const third = await session(second.offsets, "INSERT INTO reset.t VALUES (4, 'new')")
    expect(third.rows).toEqual([{ id: 3, a: 'new' }])
  })

  it.each([
    ['PRIMARY KEY (a, b)', 'ADD c int', 'DROP PRIMARY KEY, ADD PRIMARY KEY (a)', { a: 1, b: 2 }],
    ['PRIMARY KEY (a, b), UNIQUE (b)', 'DROP INDEX `PRIMARY`', 'COMMENT "x"', { b: 2 }],
    ['UNIQUE one (a), UNIQUE two (b)', 'DROP INDEX one', 'COMMENT "x"', { b: 2 }],
    ['PRIMARY KEY (a, b)', 'DROP PRIMARY KEY, ADD PRIMARY KEY (b)', 'DROP PRIMARY KEY', { b: 2 }],
  ])('uses the key that the table had when the row was written, with %s and %s', async (keys, earlier, later, key) => {
    await database.empty('keyed')
    await database.run(
      `CREATE TABLE keyed.t (a int NOT NULL, b int NOT NULL, ${keys})`,
      'INSERT INTO keyed.t VALUES (1, 1)',
    )
    const first = await database.source('keyed')
    await first.take(1)
    await database.run('INSERT INTO keyed.t VALUES (2, 3)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run(
      `ALTER TABLE keyed.t ${earlier}`,
      'INSERT INTO keyed.t (a, b) VALUES (1, 2)',
      'DELETE FROM keyed.t WHERE b = 2',
      `ALTER TABLE keyed.t ${later}`,
    )
    await using second = await database.source('keyed', {}, { offsets: first.offsets })
    expect((await second.take(3)).map((record) => record.key?.value)).toEqual([key, key, key])
  })
})

// `lower_case_table_names=1` is the default on Windows. MySQL accepts it only when its data directory is created.
describe.skipIf(!HAS_SERVERS)('mariadb with lower_case_table_names=1', () => {
  const database = useDatabase('mariadb', ['--lower-case-table-names=1', '--binlog-row-metadata=NO_LOG'])

  it('recognizes a table name written in uppercase', async () => {
    expect(await database.run('SELECT @@lower_case_table_names AS mode')).toEqual([{ mode: 1 }])
    await database.empty('named')
    await database.run('CREATE TABLE named.Orders (id int PRIMARY KEY, a int, b int)')
    await using run = await database.source('named', { 'snapshot.mode': 'no_data' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run('INSERT INTO named.Orders VALUES (1, 10, 20)')
    await run.take(1)
    await database.run(
      'ALTER TABLE named.Orders MODIFY a int AFTER b',
      'INSERT INTO named.Orders (id, a, b) VALUES (2, 10, 20)',
    )
    expect(rowsOf(await run.take(1))).toEqual([{ id: 2, a: 10, b: 20 }])
  })
})
