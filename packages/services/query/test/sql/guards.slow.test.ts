import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type QueryOptions, RecordDecoder, runQuery } from '../../src/index.ts'

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, topics: { orders: { records: [{ value: 'tea' }] }, Orders: {} } })
})
afterAll(() => cluster.close())

function query(sql: string, options: Partial<QueryOptions> = {}): Promise<unknown> {
  return runQuery(cluster.client, sql, { decode: new RecordDecoder(), ...options })
}

const ENDLESS = 'with recursive c(x) as (select 1 union all select x + 1 from c)'

describe('an untrusted statement', () => {
  it('is ended when it computes for too long, and the process of the caller goes on meanwhile', async () => {
    let turns = 0
    const timer = setInterval(() => turns++, 10)
    await expect(query(`${ENDLESS} select count(*) from c`, { maxMs: 2_000 })).rejects.toMatchObject({
      message: 'The query took longer than 2 s.',
      limit: 'time',
    })
    clearInterval(timer)
    expect(turns).toBeGreaterThan(10)
  })

  it('is ended when it needs too much memory', async () => {
    const sql = `${ENDLESS} select max(length(b)) from (select randomblob(10000) as b from c order by 1 limit 1e9)`
    await expect(query(sql, { maxMemoryBytes: 300e6 })).rejects.toMatchObject({ limit: 'memory' })
  })

  it('returns no more than its caller has room for', async () => {
    const rows = (size: number, count: number) => `${ENDLESS} select randomblob(${size}) from c limit ${count}`
    const { rows: found, isCut } = await runQuery(cluster.client, rows(1e6, 1_000), { decode: new RecordDecoder() })
    expect([found.length, isCut]).toEqual([20, true])
    expect((await runQuery(cluster.client, rows(1, 1_001), { decode: new RecordDecoder() })).isCut).toBe(true)
    await expect(query(rows(2e8, 1))).rejects.toThrow('A row of the result has more than 150 MB.')
  })

  it('is ended by its signal, with the reason', async () => {
    const ending = new AbortController()
    const running = query(`${ENDLESS} select count(*) from c`, { signal: ending.signal })
    ending.abort(new Error('nobody looks'))
    await expect(running).rejects.toThrow('nobody looks')
  })

  it.each([
    "attach 'file.db' as file",
    "vacuum into 'file.db'",
    'pragma writable_schema = 1',
    'create table t (a)',
    'with a as (select 1) delete from orders',
    "select 1; attach 'file.db' as file",
    'explain select 1',
    '',
  ])('can only be a query: %j', async (sql) => {
    await expect(query(sql)).rejects.toMatchObject({ code: 'REQUEST_REFUSED' })
  })

  it('loads no extensions, and has no names that SQL cannot distinguish', async () => {
    await expect(query("select load_extension('x')")).rejects.toThrow(/not authorized/)
    await expect(query('select * from orders join Orders')).rejects.toThrow(
      /cannot distinguish the topics orders and Orders/,
    )
  })
})
