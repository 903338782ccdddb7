// Tests the start position after a failover, with a purged binlog, and with limited privileges.
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { idsOf, valueOf } from '../../cdc/test/records.ts'
import { type Flavour, rowsOf, stateOf, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  it('resumes by GTID where the files have other names, as after a failover', async () => {
    await database.empty('moved')
    await database.run('CREATE TABLE moved.t (id int PRIMARY KEY)', 'INSERT INTO moved.t VALUES (1)')
    const first = await database.source('moved')
    await first.take(1)
    await database.run('INSERT INTO moved.t VALUES (2)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run('INSERT INTO moved.t VALUES (3)')
    const offsets = first.offsets.map(({ sourcePartition, sourceOffset }) => {
      if (sourcePartition['table'] !== undefined) return { sourcePartition, sourceOffset }
      return { sourcePartition, sourceOffset: { ...sourceOffset, file: 'other.000099', pos: 4 } }
    })
    await using second = await database.source('moved', {}, { offsets })
    expect(idsOf(await second.take(1))).toEqual([3])
  })

  it('starts tracking GTIDs at the next binlog file, and can then resume with different file names', async () => {
    await database.empty('gained')
    const status = flavour === 'mysql' ? 'SHOW BINARY LOG STATUS' : 'SHOW MASTER STATUS'
    const [log] = await database.run('CREATE TABLE gained.t (id int PRIMARY KEY)', status)
    await database.run('INSERT INTO gained.t VALUES (1)', 'FLUSH BINARY LOGS', 'INSERT INTO gained.t VALUES (2)')
    const start = { sourcePartition: { server: 'shop' }, sourceOffset: { file: log?.['File'], pos: log?.['Position'] } }
    const first = await database.source('gained', {}, { offsets: [start] })
    expect((await first.take(2)).map(({ sourceOffset }) => 'gtids' in sourceOffset)).toEqual([false, true])
    await first.commit()
    await first.stop()
    await database.run('INSERT INTO gained.t VALUES (3)', 'ALTER TABLE gained.t ADD note text')
    const moved = JSON.stringify(first.offsets).replaceAll(/\.0000(\d\d)/g, '.0099$1')
    await using second = await database.source('gained', {}, { offsets: JSON.parse(moved) as typeof first.offsets })
    expect(rowsOf(await second.take(1))).toEqual([{ id: 3 }])
  })

  it('says that changes are missing, or takes a new snapshot', async () => {
    await database.empty('purged')
    await database.run('CREATE TABLE purged.t (id int PRIMARY KEY)', 'INSERT INTO purged.t VALUES (1)')
    const first = await database.source('purged')
    await first.take(1)
    await database.run('INSERT INTO purged.t VALUES (2)')
    await first.take(1)
    await first.commit()
    await first.stop()
    await database.run('INSERT INTO purged.t VALUES (3)', 'FLUSH BINARY LOGS', 'INSERT INTO purged.t VALUES (4)')
    await database.purgeLogs()

    const second = await database.source('purged', { 'snapshot.mode': 'initial' }, { offsets: first.offsets })
    await expect(second.take(1)).rejects.toThrow(/no longer has the next changes.*snapshot\.mode=when_needed/)
    await second.stop().catch(() => undefined)
    await using third = await database.source('purged', {}, { offsets: first.offsets })
    const records = await third.take(4)
    expect(records.map((record) => valueOf(record)?.op)).toEqual(['r', 'r', 'r', 'r'])
    expect(idsOf(records)).toEqual([1, 2, 3, 4])
  })

  it('begins as snapshot.mode says', async () => {
    await database.empty('modes')
    await database.run(
      'FLUSH BINARY LOGS',
      'CREATE TABLE modes.t (id int PRIMARY KEY)',
      'INSERT INTO modes.t VALUES (1)',
    )
    const first = await database.source('modes', { 'snapshot.mode': 'initial_only' })
    expect((await first.take(1)).map((record) => valueOf(record)?.op)).toEqual(['r'])
    await expect.poll(() => first.reports.statuses[0]).toBe('the snapshot is complete')
    await expect(first.take(1, 100)).rejects.toThrow(/only 0 of 1/)
    await first.commit()
    await first.stop()

    await database.run('INSERT INTO modes.t VALUES (2)')
    const kinds = { always: ['r', 'r'], recovery: ['c'], initial: ['c'] }
    for (const [mode, wanted] of Object.entries(kinds)) {
      await using run = await database.source('modes', { 'snapshot.mode': mode }, { offsets: first.offsets })
      expect((await run.take(wanted.length)).map((record) => valueOf(record)?.op)).toEqual(wanted)
    }
    await using never = await database.source('modes', { 'snapshot.mode': 'never' })
    expect((await never.take(2)).map((record) => valueOf(record)?.op)).toEqual(['c', 'c'])
  })

  it('reads the tables of a snapshot in the order of table.include.list, as Debezium does', async () => {
    await database.empty('listed')
    for (const name of ['a', 'b', 'c'])
      await database.run(`CREATE TABLE listed.${name} (id int PRIMARY KEY)`, `INSERT INTO listed.${name} VALUES (1)`)
    await using run = await database.source('listed', { 'table.include.list': 'listed.b,listed.[ac]' })
    expect((await run.take(3)).map(({ topic }) => topic)).toEqual(['shop.listed.b', 'shop.listed.a', 'shop.listed.c'])
  })

  it('restarts a snapshot after a lost connection, and can stop while waiting for locks', async () => {
    await database.empty('lost')
    const values = Array.from({ length: 5_000 }, (_, id) => `(${id}, repeat('x', 2000))`).join()
    await database.run('CREATE TABLE lost.t (id int PRIMARY KEY, note text)', `INSERT INTO lost.t VALUES ${values}`)
    const run = await database.source('lost')
    await run.take(10)
    const reading = await database.run(
      "SELECT ID FROM information_schema.PROCESSLIST WHERE COMMAND = 'Query' AND INFO LIKE 'SELECT `id`%'",
    )
    expect(reading).toHaveLength(1)
    await database.run(`KILL ${reading[0]?.['ID']}`)
    const ids = new Set<unknown>()
    for (let last: unknown = null; last !== 4_999; ids.add(last)) [last] = idsOf(await run.take(1))
    expect(ids.size).toBe(5_000)
    await run.stop()

    const blocking = await database.connect()
    await blocking.query('LOCK TABLES lost.t WRITE')
    const waiting = await database.source('lost')
    await expect.poll(() => waiting.reports.statuses[0]).toBe('waiting for the snapshot locks')
    await waiting.stop()
    blocking.destroy()
  })

  it('emits deletes for rows of an interrupted snapshot, even if the table was altered', async () => {
    await database.empty('broken')
    const values = Array.from({ length: 3_000 }, (_, id) => `(${id})`).join()
    await database.run('CREATE TABLE broken.t (id int PRIMARY KEY)', `INSERT INTO broken.t VALUES ${values}`)
    const first = await database.source('broken')
    expect(idsOf(await first.take(3))).toEqual([0, 1, 2])
    await first.commit()
    await first.stop()
    await database.run(
      'DELETE FROM broken.t WHERE id = 0',
      'ALTER TABLE broken.t ADD COLUMN note text FIRST',
      'DELETE FROM broken.t WHERE id = 1',
    )
    await using second = await database.source('broken', {}, { offsets: first.offsets })
    const again = await second.take(2_998)
    expect(new Set(again.map((record) => valueOf(record)?.op))).toEqual(new Set(['r']))
    const deletions = await second.take(4)
    expect(deletions.map((record) => valueOf(record)?.before ?? null)).toEqual([
      { id: 0 },
      null,
      { note: null, id: 1 },
      null,
    ])
  })

  it('takes a snapshot without the privilege to lock all tables, and says when it may lock none', async () => {
    await database.empty('rights')
    const replication =
      flavour === 'mysql' ? 'REPLICATION SLAVE, REPLICATION CLIENT' : 'REPLICATION SLAVE, BINLOG MONITOR'
    await database.run(
      'CREATE TABLE rights.t (id int PRIMARY KEY)',
      'INSERT INTO rights.t VALUES (1)',
      'DROP USER IF EXISTS reader',
      "CREATE USER reader IDENTIFIED BY 'secret'",
      `GRANT ${replication} ON *.* TO reader`,
      'GRANT SELECT ON rights.* TO reader',
    )
    const login = { 'database.user': 'reader', 'database.password': 'secret' }
    const refused = await database.source('rights', login)
    await expect(refused.take(1)).rejects.toThrow(/RELOAD.*LOCK TABLES.*snapshot\.locking\.mode=none/)
    await refused.stop().catch(() => undefined)
    const unlocked = await database.source('rights', { ...login, 'snapshot.locking.mode': 'none' })
    expect(idsOf(await unlocked.take(1))).toEqual([1])
    await unlocked.stop()
    await database.run('GRANT LOCK TABLES ON rights.* TO reader')
    await using run = await database.source('rights', login)
    expect(idsOf(await run.take(1))).toEqual([1])
    await database.run('INSERT INTO rights.t VALUES (2)')
    expect(idsOf(await run.take(1))).toEqual([2])
  })

  it('writes deletions, new keys and emptied tables as Debezium does', async () => {
    await database.empty('kinds')
    await database.run('CREATE TABLE kinds.t (id int PRIMARY KEY, note text)')
    await using run = await database.source('kinds', { 'skipped.operations': 'none' })
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    await database.run(
      "INSERT INTO kinds.t VALUES (1, 'a')",
      'UPDATE kinds.t SET id = 2',
      'DELETE FROM kinds.t',
      'TRUNCATE kinds.t',
    )
    const records = await run.take(7)
    const seen = records.map((record) => [
      valueOf(record)?.op ?? null,
      (record.key?.value as { id: number } | null)?.id,
    ])
    expect(seen).toEqual([
      ['c', 1],
      ['d', 1],
      [null, 1],
      ['c', 2],
      ['d', 2],
      [null, 2],
      ['t', undefined],
    ])
    expect(stateOf(records.slice(0, 6)).size).toBe(0)
  })

  it('reads compressed transactions', async () => {
    await database.empty('packed')
    await database.run('CREATE TABLE packed.t (id int PRIMARY KEY, note text)')
    await using run = await database.source('packed')
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    const values = Array.from({ length: 2_000 }, (_, id) => `(${id}, repeat('x', 2000))`).join()
    const insert = `INSERT INTO packed.t VALUES ${values}`
    if (flavour === 'mysql') await database.run('SET binlog_transaction_compression = ON', insert)
    else {
      await database.run('SET GLOBAL log_bin_compress = ON')
      await database.run(insert, 'SET GLOBAL log_bin_compress = OFF')
    }
    expect(idsOf(await run.take(2_000))).toEqual(Array.from({ length: 2_000 }, (_, id) => id))
  })

  it('refuses a server that does not write whole rows', async () => {
    await database.run('SET GLOBAL binlog_row_image = MINIMAL')
    await expect(database.source('test')).rejects.toThrow(/binlog_row_image=MINIMAL\. Set it to FULL/)
    await database.run('SET GLOBAL binlog_row_image = FULL')
  })
})
