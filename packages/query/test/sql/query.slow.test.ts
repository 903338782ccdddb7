import { createTestCluster, type TestCluster, type TestTopic } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { type QueryOptions, type QueryResult, RecordDecoder, runQuery } from '../../src/index.ts'

const TIME = Date.UTC(2026, 0, 31, 12)

const TOPICS: Readonly<Record<string, TestTopic>> = {
  orders: {
    partitions: 3,
    records: Array.from({ length: 30 }, (_, at) => ({
      key: `c-${at % 5}`,
      value: { id: at, status: at % 3 === 0 ? 'new' : 'paid', total: at / 2 },
      timestamp: TIME + at * 1_000,
      headers: { trace: `t${at}` },
    })),
  },
  'shop.page-views': {
    records: [
      { key: 'c-1', value: { url: '/sale' } },
      { key: 'c-9', value: { url: '/' } },
    ],
  },
  mixed: {
    records: [
      { value: { id: 1 } },
      { value: 'tea' },
      { value: null, key: 'gone' },
      { value: '"quoted"' },
      { value: 12 },
    ],
  },
  large: { records: [{ value: '{"id":9007199254740993}' }] },
  fields: {
    partitions: 1,
    records: ['{"id":5}', '{"id":"5"}', '{"id":6}', '{"id":5.0}', '{"id":null}', '{"id":5,"id":6}', 'tea', '{}'].map(
      (value) => ({ value }),
    ),
  },
  empty: {},
}

let cluster: TestCluster

beforeAll(async () => {
  cluster = await createTestCluster({ nodes: 1, registry: true, topics: TOPICS })
})
afterAll(() => cluster.close())

function query(sql: string, options: Partial<QueryOptions> = {}): Promise<QueryResult> {
  return runQuery(cluster.client, sql, { decode: new RecordDecoder(), ...options })
}

async function rows(sql: string, options?: Partial<QueryOptions>): Promise<QueryResult['rows']> {
  return (await query(sql, options)).rows
}

describe('a query', () => {
  it('finds fields of JSON, counts, and says what it has read', async () => {
    const result = await query("select value->>'status' as status, count(*) from orders group by 1 order by 1")
    expect(result).toMatchObject({
      columns: ['status', 'count(*)'],
      rows: [
        ['new', 10],
        ['paid', 20],
      ],
      isCut: false,
      seen: [{ topic: 'orders', records: 30, ofRecords: 30, firstMs: TIME, lastMs: TIME + 29_000, undecoded: 0 }],
    })
  })

  it('has all columns', async () => {
    const [row] = await rows("select * from orders where value->>'id' = 7")
    expect(row).toEqual([
      expect.any(Number),
      expect.any(Number),
      '2026-01-31 12:00:07.000',
      'c-2',
      '{"id":7,"status":"paid","total":3.5}',
      '{"trace":"t7"}',
      null,
    ])
  })

  it('joins topics whose names stand in quotation marks', async () => {
    const sql = `select count(*) from orders join "shop.page-views" v using (key) where v.value->>'url' = '/sale'`
    expect(await rows(sql)).toEqual([[6]])
  })

  it('has text, deletions and numbers beside JSON', async () => {
    expect(await rows("select value, value->>'id', key from mixed order by offset")).toEqual([
      ['{"id":1}', 1, null],
      ['tea', null, null],
      [null, null, 'gone'],
      ['quoted', null, null],
      ['12', null, null],
    ])
    expect(await rows("select offset from mixed where value = 'tea' or value is null order by 1")).toEqual([[1], [2]])
  })

  it('keeps all digits of large numbers', async () => {
    expect(await rows("select value->>'id', 9007199254740993 from large")).toEqual([
      [9007199254740993n, 9007199254740993n],
    ])
  })

  it('sees fields as SQLite does where a condition on them makes it read less', async () => {
    const sql = (value: string) => `select offset from fields where value->>'id' = ${value} order by 1`
    expect(await rows(sql('5'))).toEqual([[0], [3], [5]])
    expect(await rows(sql("'5'"))).toEqual([[1]])
  })

  it('can be about an empty topic, or none', async () => {
    expect(await rows('select * from empty')).toEqual([])
    expect(await rows('select count(*) from empty')).toEqual([[0]])
    expect(await rows('values (1, 2)')).toEqual([[1, 2]])
  })
})
