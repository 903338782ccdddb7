// Tests resuming from Debezium's offsets. Such an offset has the start of a transaction, the number of events completed
// since then, and the number of rows completed in the next event.
import { setTimeout as sleep } from 'node:timers/promises'
import type { SourceMap } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { describe, expect, it } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { type Flavour, useDatabase } from './databases.ts'

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('%s', (flavour) => {
  const database = useDatabase(flavour)

  /** Returns the end of the binlog, in the form that Debezium would store for the next transaction. */
  async function end(): Promise<SourceMap> {
    const isMySql = flavour === 'mysql'
    const [log] = await database.run(isMySql ? 'SHOW BINARY LOG STATUS' : 'SHOW MASTER STATUS')
    const [set] = await database.run(`SELECT @@GLOBAL.${isMySql ? 'gtid_executed' : 'gtid_binlog_pos'} AS gtids`)
    return { ts_sec: 1797932009, file: log?.['File'], pos: log?.['Position'], gtids: set?.['gtids'], server_id: 1 }
  }

  async function idsAfter(name: string, sourceOffset: SourceMap, count: number): Promise<readonly unknown[]> {
    const offsets = [{ sourcePartition: { server: 'shop' }, sourceOffset }]
    await using run = await database.source(name, {}, { offsets })
    return idsOf(await run.take(count))
  }

  it('resumes after each row of a transaction, and after its end', async () => {
    await database.empty('taken')
    await database.run('CREATE TABLE taken.t (id int PRIMARY KEY)')
    const before = await end()
    await database.run('INSERT INTO taken.t VALUES (1), (2), (3)', 'INSERT INTO taken.t VALUES (4), (5)')
    expect(await idsAfter('taken', { ...before, event: 2, row: 1 }, 4)).toEqual([2, 3, 4, 5])
    expect(await idsAfter('taken', { ...before, event: 2, row: 3 }, 2)).toEqual([4, 5])
    const numbered = { transaction_id: 'x', 'transaction_data_collection_order_taken.t': 3 }
    expect(await idsAfter('taken', { ...before, ...numbered, event: 3 }, 2)).toEqual([4, 5])
  })

  it('leaves out no row after a statement that has altered a table', async () => {
    await database.empty('altered')
    await database.run('CREATE TABLE altered.t (id int PRIMARY KEY)')
    const before = await end()
    await database.run('ALTER TABLE altered.t ADD COLUMN note text')
    const { pos = null } = await end()
    await database.run('INSERT INTO altered.t (id) VALUES (1), (2)')
    // For MariaDB, Debezium keeps counting events after the statement, including heartbeats.
    const offset = flavour === 'mysql' ? { ...before, pos } : { ...before, event: 7 }
    expect(await idsAfter('altered', offset, 2)).toEqual([1, 2])
  })

  it('can be stopped at any point during startup, as in a rebalance', async () => {
    await database.empty('stopped')
    await database.run('CREATE TABLE stopped.t (id int PRIMARY KEY)')
    const offsets = [{ sourcePartition: { server: 'shop' }, sourceOffset: await end() }]
    await database.run('INSERT INTO stopped.t VALUES (1)')
    const warnings: string[] = []
    const log = (level: string, event: string): void => void (level === 'warn' && warnings.push(event))
    for (let afterMs = 0; afterMs < 100; afterMs += 10) {
      const run = await database.source('stopped', {}, { offsets, log })
      await sleep(afterMs)
      await run.stop()
    }
    expect(warnings).toEqual([])
  })
})
