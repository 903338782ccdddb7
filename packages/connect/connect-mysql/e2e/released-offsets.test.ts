// Tests offsets in the formats that earlier releases stored. Only the binlog positions come from the test server.
import type { SourceMap, SourcePosition, SourceRecord } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeEach, describe, expect, it } from 'vitest'
import { changeOf } from '../../cdc/test/records.ts'
import { useDatabase } from './databases.ts'

const COLUMNS = [
  { name: 'id', type: 'int(11)', charset: null, isOptional: false, default: null },
  { name: 'a', type: 'varchar(9)', charset: 'utf8mb4', isOptional: true, default: null },
]
const ADDED = { name: 'b', type: 'int', charset: null, isOptional: true, default: null }
const UNKNOWN = { columns: [], key: [], isExpected: true }

const SINCE_3BAE461C = {
  table: { charset: 'utf8mb4', hasPrimaryKey: true },
  column: { charset: 'utf8mb4' },
  transaction: { transaction_rows: 1 },
  chunk: { incremental_snapshot_order: 'id integer' },
}

/** The offset fields that differ between releases. */
interface Release {
  readonly release: string
  readonly table: object
  readonly column: object
  readonly transaction: SourceMap
  readonly chunk?: SourceMap
  /** Whether it stores stale tables, gaps in the binlog and prepared XA transactions. */
  readonly hasMarks?: boolean
  readonly hasReads?: boolean
}

const RELEASES: readonly Release[] = [
  { release: 'bfbfe45b', table: {}, column: {}, transaction: {} },
  {
    release: '3521d7e3',
    table: { charset: 'utf8mb4' },
    column: { charset: 'utf8mb4' },
    transaction: { transaction_rows: 1 },
  },
  { release: '3bae461c, a2b24852 and 2b69e8157', ...SINCE_3BAE461C },
  { release: '86cf13b44', ...SINCE_3BAE461C, hasMarks: true },
  { release: '651ab63d3', ...SINCE_3BAE461C, hasMarks: true, hasReads: true },
]

/** What 651ab63d3 stores beside the position and the history: its include lists, and the read of each table. */
function readStates(read: SourceMap): readonly SourcePosition[] {
  const lists =
    '{"database.include.list":["shop"],"database.exclude.list":[],"table.include.list":["shop.t"],"table.exclude.list":[],"column.include.list":[],"column.exclude.list":[]}'
  return [
    { sourcePartition: { server: 'shop', include_lists: true }, sourceOffset: { lists } },
    { sourcePartition: { server: 'shop', read_table: 'shop.t' }, sourceOffset: read },
  ]
}

describe.skipIf(!HAS_SERVERS)('mariadb', () => {
  const database = useDatabase('mariadb')

  /** Runs statements, and returns the binlog position after them. */
  async function sql(...statements: readonly string[]): Promise<SourceMap> {
    const [log] = await database.run('USE shop', ...statements, 'SHOW MASTER STATUS')
    const [set] = await database.run('SELECT @@GLOBAL.gtid_binlog_pos AS gtids')
    return { file: log?.['File'], pos: log?.['Position'], gtids: set?.['gtids'] }
  }

  describe.each(RELEASES)(
    'resumes from an offset of $release',
    ({ table, column, transaction, chunk, hasMarks, hasReads }) => {
      let start: SourceMap
      /** The marks to store with the next offset. */
      let marks: readonly SourcePosition[]

      beforeEach(async () => {
        marks = []
        await database.empty('shop')
        start = await sql(
          'SET GLOBAL binlog_row_metadata = DEFAULT',
          'CREATE TABLE signals (id varchar(42) PRIMARY KEY, type varchar(32), data text)',
          'CREATE TABLE t (id int PRIMARY KEY, a varchar(9))',
          "INSERT INTO t VALUES (1, 'x'), (2, 'y')",
        )
      })

      /**
       * Resumes from an offset, and returns the next changes of table `t`. `later` adds table versions to the schema
       * history.
       */
      async function changes(
        count: number,
        offset: SourceMap,
        later: readonly object[] = [],
      ): Promise<readonly unknown[]> {
        const versions = JSON.stringify([{ columns: COLUMNS, key: ['id'], ...table, since: start }, ...later])
        const read = 'snapshot' in offset ? { reading: true } : { since: JSON.stringify(start) }
        const offsets = [
          ...marks,
          ...(hasReads === true ? readStates(read) : []),
          { sourcePartition: { server: 'shop', table: 'shop.t' }, sourceOffset: { versions } },
          { sourcePartition: { server: 'shop' }, sourceOffset: { ts_sec: 1798365219, ...offset } },
        ]
        const settings = { 'table.include.list': 'shop.t', 'signal.data.collection': 'shop.signals' }
        const more = { 'skipped.operations': 'none', 'tombstones.on.delete': 'false' }
        await using run = await database.source('shop', { ...settings, ...more }, { offsets })
        const records: SourceRecord[] = []
        while (records.length < count) records.push(...(await run.take(1)).filter(({ topic }) => topic.endsWith('.t')))
        return records.map((record) => changeOf(record).flatMap((part) => part ?? []))
      }

      it('within a snapshot', async () => {
        await sql('DELETE FROM t WHERE id = 1')
        expect(await changes(2, { ...start, snapshot: 'INITIAL' })).toEqual([
          ['r', { id: 2, a: 'y' }],
          ['d', { id: 1, a: 'x' }],
        ])
      })

      it('within a transaction, with the columns of that time', async () => {
        const { gtids: gtid = null } = await sql("INSERT INTO t VALUES (3, 'x'), (4, 'ä')")
        await sql('ALTER TABLE t RENAME COLUMN a TO b')
        const offset = { ...start, row: 1, server_id: 1, event: 2, gtid, ...transaction }
        expect(await changes(1, offset)).toEqual([['c', { id: 4, a: 'ä' }]])
      })

      it('within an incremental snapshot', async () => {
        const progress = {
          incremental_snapshot_collections:
            '[{"incremental_snapshot_collections_id":"shop.t","incremental_snapshot_collections_additional_condition":null,"incremental_snapshot_collections_surrogate_key":null,"incremental_snapshot_collections_correlation_id":"1"}]',
          incremental_snapshot_until: '["2"]',
          incremental_snapshot_after: '["1"]',
          ...chunk,
        }
        expect(await changes(1, { ...start, server_id: 1, ...progress })).toEqual([['r', { id: 2, a: 'y' }]])
      })

      it('between ALTER TABLE and the first row after it', async () => {
        const since = await sql('ALTER TABLE t ADD b int')
        await sql("INSERT INTO t VALUES (3, 'x', 30)", 'ALTER TABLE t RENAME COLUMN b TO c')
        const version = {
          columns: [...COLUMNS, { ...ADDED, ...column }],
          key: ['id'],
          ...table,
          since,
          isExpected: true,
        }
        expect(await changes(1, { ...since, server_id: 1 }, [version])).toEqual([['c', { id: 3, a: 'x', b: 30 }]])
      })

      it('with a default in the spelling of its statement', async () => {
        const since = await sql("ALTER TABLE t ADD b bigint DEFAULT '1.00'")
        await sql("INSERT INTO t (id, a) VALUES (3, 'x')")
        const columns = [...COLUMNS, { ...ADDED, type: 'bigint', default: '1.00' }]
        const version = { columns, key: ['id'], ...table, since }
        expect(await changes(1, since, [version])).toEqual([['c', { id: 3, a: 'x', b: 1 }]])
      })

      it('before and after a swap whose columns it did not know', async () => {
        const before = await sql('CREATE TABLE copy LIKE t', 'ALTER TABLE copy ADD b bigint')
        const since = await sql('RENAME TABLE t TO old, copy TO t')
        await sql("INSERT INTO t VALUES (3, 'x', 30)")
        const [later, row] = [[{ ...UNKNOWN, since }], { id: 3, a: 'x', b: 30 }]
        expect(await changes(1, since, later)).toEqual([['c', row]])
        expect(await changes(2, before, later)).toEqual([['t'], ['c', row]])
      })

      describe.each(hasMarks === true ? ['with its marks'] : [])('%s', () => {
        it('within a snapshot after a gap in the binlog', async () => {
          const offset = { ...start, snapshot: 'INITIAL', snapshot_after_gap: true }
          expect(await changes(3, offset)).toEqual([['t'], ['r', { id: 1, a: 'x' }], ['r', { id: 2, a: 'y' }]])
        })

        it('with a table that is marked as stale', async () => {
          const sourceOffset = { id: '066e126e-40cc-461a-a10d-8cd2326a430c', reasons: 'altered' }
          marks = [{ sourcePartition: { server: 'shop', stale_table: 'shop.t' }, sourceOffset }]
          expect(await changes(2, start)).toEqual([
            ['r', { id: 1, a: 'x' }],
            ['r', { id: 2, a: 'y' }],
          ])
        })

        it('after a prepared XA transaction and a later change', async () => {
          await database.run(
            'USE shop',
            "XA START 'a'",
            "INSERT INTO t VALUES (3, 'x')",
            "XA END 'a'",
            "XA PREPARE 'a'",
          )
          const reached = await sql("INSERT INTO t VALUES (4, 'y')")
          await sql("XA COMMIT 'a'", "INSERT INTO t VALUES (5, 'z')")
          const offset = {
            ...start,
            server_id: 1,
            xa_position: JSON.stringify({ ts_sec: 1798365219, ...reached, server_id: 1 }),
            xa_prepared: JSON.stringify([{ xid: "X'61',X'',1", ...start }]),
          }
          expect(await changes(2, offset)).toEqual([
            ['c', { id: 3, a: 'x' }],
            ['c', { id: 5, a: 'z' }],
          ])
        })
      })

      it('after DROP TABLE', async () => {
        const since = await sql('DROP TABLE t')
        await sql('CREATE TABLE IF NOT EXISTS t (id int PRIMARY KEY)', 'INSERT INTO t VALUES (3)')
        expect(await changes(2, since, [{ ...UNKNOWN, since, isGone: true }])).toEqual([['t'], ['c', { id: 3 }]])
      })
    },
  )
})
