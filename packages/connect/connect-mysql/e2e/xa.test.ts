import type { SourceMap, SourceRun } from '@millrace/connect'
import { HAS_SERVERS } from '@millrace/test-servers'
import { beforeAll, describe, expect, it } from 'vitest'
import { idsOf } from '../../cdc/test/records.ts'
import { type Flavour, useDatabase } from './databases.ts'

type Offsets = SourceRun['offsets']

const insert = (...ids: readonly number[]): string => `INSERT INTO xa.t (id) VALUES (${ids.join('), (')})`

function withOffset(offsets: Offsets, change: (offset: SourceMap) => SourceMap): Offsets {
  return offsets.map((one) =>
    'table' in one.sourcePartition ? one : { ...one, sourceOffset: change(one.sourceOffset) },
  )
}

function without(offsets: Offsets, ...fields: readonly string[]): Offsets {
  return withOffset(offsets, (offset) =>
    Object.fromEntries(Object.entries(offset).filter(([key]) => !fields.includes(key))),
  )
}

describe.skipIf(!HAS_SERVERS).each<Flavour>(['mysql', 'mariadb'])('an XA transaction in %s', (flavour) => {
  const database = useDatabase(flavour)
  beforeAll(() => database.createReader())
  const source = (offsets: Offsets) => database.source('xa', database.reader, { offsets })

  async function start(): Promise<SourceRun> {
    await database.empty('xa')
    await database.run('CREATE TABLE xa.t (id int PRIMARY KEY, note longtext)')
    const run = await source([])
    await expect.poll(() => run.reports.statuses[0]).toMatch(/^reading changes/)
    return run
  }

  /** Prepares a transaction, and returns the function that ends it. */
  async function prepare(xid: string, ...statements: readonly string[]) {
    const session = await database.connect()
    for (const sql of [`XA START ${xid}`, ...statements, `XA END ${xid}`, `XA PREPARE ${xid}`]) await session.query(sql)
    return async (verb: 'COMMIT' | 'ROLLBACK'): Promise<void> => {
      await session.query(`XA ${verb} ${xid}`)
      session.destroy()
    }
  }

  async function stopAfter(run: SourceRun, count: number): Promise<{ ids: readonly unknown[]; offsets: Offsets }> {
    const ids = idsOf(await run.take(count))
    await run.commit()
    await run.stop()
    return { ids, offsets: run.offsets }
  }

  /** Returns offsets at the end of the binlog. Their file position is exact only after a change has been read. */
  async function currentOffsets(): Promise<Offsets> {
    const run = await start()
    await database.run(insert(0))
    return (await stopAfter(run, 1)).offsets
  }

  it('is written at its commit, and not at all after a rollback', async () => {
    await using run = await start()
    const [first, second] = [await prepare("'a'", insert(1)), await prepare("'a', 'b', 7", insert(2))]
    await database.run(insert(3))
    await first('ROLLBACK')
    const reused = await prepare("'a'", insert(4))
    await reused('COMMIT')
    await second('COMMIT')
    await database.run("XA START 'c'", insert(5), "XA END 'c'", "XA COMMIT 'c' ONE PHASE", insert(6))
    const records = await run.take(5)
    expect(idsOf(records)).toEqual([3, 4, 2, 5, 6])
    const positions = records.map(({ value }) => (value.value as { source: { pos: number } }).source.pos)
    expect(positions).toEqual(positions.toSorted((one, other) => one - other))
    expect(records.at(-1)?.sourceOffset).not.toHaveProperty('xa_prepared')
  })

  it.each(['with', 'without'])('is written once if the task restarts after every record, %s GTIDs', async (mode) => {
    let offsets = await currentOffsets()
    if (mode === 'without') offsets = without(offsets, 'gtids')
    const [kept, undone] = [await prepare("'a'", insert(1, 2), insert(3)), await prepare("'b'", insert(4))]
    await database.run(insert(5))
    await kept('COMMIT')
    const next = await prepare("'c'", insert(6))
    await undone('ROLLBACK')
    await next('ROLLBACK')
    await database.run(insert(7))
    for (const id of [5, 1, 2, 3, 7]) {
      const read = await stopAfter(await source(offsets), 1)
      expect(read.ids).toEqual([id])
      offsets = read.offsets
    }
  })

  it('gives each row its own coordinates, which a restart does not change', async () => {
    const run = await start()
    const end = await prepare("'a'", insert(1, 2), insert(3, 4), insert(5))
    await end('COMMIT')
    await database.run('BEGIN', insert(6), insert(7), 'COMMIT')
    const first = await run.take(3)
    await run.commit()
    await run.stop()
    await using next = await source(run.offsets)
    const records = [...first, ...(await next.take(4))]
    const rows = records.map(({ value }) => (value.value as { source: { row: number } }).source.row)
    expect(rows).toEqual([0, 1, 2, 3, 4, 0, 0])
  })

  it('is repaired if a snapshot without locks has missed it', async ({ skip }) => {
    skip(flavour === 'mariadb', 'MariaDB shows prepared transactions to every user, so the snapshot waits')
    await (await start()).stop()
    await database.empty('uncaptured')
    await database.run('CREATE TABLE uncaptured.t (id int PRIMARY KEY)', insert(0))
    const missed = await prepare("'a'", insert(1))
    await using run = await database.source('xa', { ...database.reader, 'snapshot.locking.mode': 'none' })
    expect(idsOf(await run.take(1))).toEqual([0])
    const harmless = await prepare("'b'", 'INSERT INTO uncaptured.t VALUES (1)')
    await harmless('COMMIT')
    await database.run(insert(2))
    await run.take(1)
    await run.commit()
    await missed('COMMIT')
    expect(JSON.stringify(run.offsets)).not.toContain('stale_table')
    expect(idsOf(await run.take(1))).toEqual([1])
  })

  it('is not lost in a failover, or by a release that ignores the XA fields of the offset', async () => {
    const run = await start()
    const end = await prepare("'a'", insert(1))
    await database.run('FLUSH BINARY LOGS', insert(2))
    const { offsets } = await stopAfter(run, 1)
    await end('COMMIT')
    const moved = JSON.parse(JSON.stringify(offsets).replaceAll('binlog.0', 'other.9')) as Offsets
    expect((await stopAfter(await source(moved), 1)).ids).toEqual([1])
    const plain = without(offsets, 'xa_position', 'xa_prepared')
    expect((await stopAfter(await source(plain), 2)).ids).toEqual([2, 1])
  })

  it('is finished without duplicates if an earlier release has begun to write it', async () => {
    const offsets = await currentOffsets()
    const end = await prepare("'a'", insert(1, 2))
    await end('COMMIT')
    await database.run(insert(3))
    const within = withOffset(offsets, (offset) => {
      const gtid = String(offset['gtids'])
        .replace(':1-', ':')
        .replace(/\d+$/, (last) => String(Number(last) + 1))
      return { ...offset, gtid, event: 2, row: 1, transaction_rows: 1 }
    })
    expect((await stopAfter(await source(within), 2)).ids).toEqual([2, 3])
  })

  it('is read again at its commit if it does not fit in memory', async () => {
    const run = await start()
    const ids = [1, 2, 3, 4, 5, 6, 7, 8, 9]
    const end = await prepare("'a'", ...ids.map((id) => `INSERT INTO xa.t VALUES (${id}, repeat('x', 4000000))`))
    await database.run(insert(0))
    await end('COMMIT')
    expect((await stopAfter(run, 10)).ids).toEqual([0, ...ids])
  })
})
