import { createTestCluster, type TestCluster, type TestTopic } from '@millrace/testing'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { jsonRows, type QueryOptions, type QueryResult, RecordDecoder, runQuery } from '../../src/index.ts'

const TIME = Date.UTC(2026, 0, 31, 12)

const MANY = 12_000

function int64(number: number): Buffer {
  return Buffer.from(number.toString(16).padStart(16, '0'), 'hex')
}

const TOPICS: Readonly<Record<string, TestTopic>> = {
  many: {
    records: Array.from({ length: MANY }, (_, id) => ({
      key: `order-${id}`,
      value: { id, next: id + 1, total: 0.1 },
      timestamp: TIME + id,
    })),
  },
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
  broken: {
    partitions: 1,
    records: [
      '{"total":10,"at":{"city":"Ulm"}}',
      '{"total":20',
      "{'total': 30}",
      Buffer.from('{"name":"Zoë"}', 'latin1'),
    ].map((value) => ({ value })),
  },
  late: {
    partitions: 1,
    records: [60_000, 86_400_000, 0].map((ageMs, at) => ({
      key: 'c-1',
      value: { total: 10 ** at },
      timestamp: Date.now() - ageMs,
    })),
  },
  longs: { records: [10, 16].map((id) => ({ key: int64(id), value: int64(id) })) },
  'schema-keys': { records: [{ key: Buffer.from([0, 0, 0, 0, 9, 6, ...Buffer.from('c-1')]), value: '{}' }] },
  lists: { records: [{ value: { list: ['[1]', [1], true, { a: '{}' }, '{}'] } }] },
  empty: {},
  busy: { partitions: 1 },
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
  it('has a note for each kind of warning', async () => {
    const { notes } = await query("select cast(value->>'total' as integer), time > 1769860800 from orders")
    expect(notes.map(({ message }) => /fraction|not as seconds/.exec(message)?.[0] ?? message).toSorted()).toEqual([
      'fraction',
      'not as seconds',
    ])
  })

  it.each([
    ["select count(*), sum(value->>'total') from many", [[MANY, 1_200]]],
    ["select key from many where key = 'order-7'", [['order-7']]],
    [
      "with m as (select * from many) select count(*) from m where (time between '2026-01-31' and '2026-02-01')",
      [[MANY]],
    ],
    ["select count(*) from many a join many b on a.value->>'id' = b.value->>'next'", [[MANY - 1]]],
  ])('covers all records: %s', async (sql, expected) => {
    expect(await query(sql)).toMatchObject({ rows: expected, notes: [] })
  })

  it('fails for a value that it needs but cannot read, unless the statement or an option deals with that', async () => {
    const decode = new RecordDecoder({ value: 'json' })
    await expect(query("select sum(value->>'total') from broken")).rejects.toThrow(/"total.":20" is not JSON/)
    await expect(query('select count(value) from broken', { decode })).rejects.toThrow(
      'The value at topic broken partition 0 offset 1 cannot be decoded',
    )
    expect(await rows("select sum(value->>'total') from broken where json_valid(value)")).toEqual([[10]])
    expect(await rows('select count(value) from broken where error is null', { decode })).toEqual([[1]])
    expect(await rows('select count(value) from broken', { decode, skipUndecodable: true })).toEqual([[1]])
    expect(await rows('select count(key) from broken', { decode })).toEqual([[0]])
    expect(await rows('select * from broken', { decode })).toHaveLength(4)
  })

  it.each([
    "select value->>'error' as error, sum(value->>'total') from broken group by 1",
    "select sum(total) from (select value->>'total' as total, null as error from broken) where error is null",
    "select sum(value->>'total') from broken where json_valid(headers)",
  ])('fails for such a value although it has the word error or json_valid: %s', async (sql) => {
    await expect(query(sql, { decode: new RecordDecoder({ value: 'json' }) })).rejects.toThrow('cannot be decoded')
  })

  it('does not need a value for a column that only has its name', async () => {
    expect(
      await rows('select count(*) as value from broken', { decode: new RecordDecoder({ value: 'json' }) }),
    ).toEqual([[4]])
  })

  it('fails for a key that it needs but cannot decode', async () => {
    const sql = `select count(*) from "schema-keys" where key = 'c-1'`
    await expect(query(sql)).rejects.toThrow('The key at topic schema-keys partition 0 offset 0 cannot be decoded')
    expect(await rows(sql, { skipUndecodable: true })).toEqual([[0]])
    expect(await rows('select value from "schema-keys"')).toEqual([['{}']])
  })

  it('needs a key or value only of the topic in which it uses it', async () => {
    expect(await rows(`select o.key from orders o join "schema-keys" s on s.offset = o.value->>'id'`)).toEqual([
      ['c-0'],
    ])
    const sql = `select m.value from mixed m join orders o on o.value->>'id' = m.offset where m.offset = 1`
    expect(await query(sql)).toMatchObject({ rows: [['tea']], notes: [] })
    await expect(query('select key from (select * from orders union all select * from "schema-keys")')).rejects.toThrow(
      'The key at topic schema-keys',
    )
  })

  it('skips the undecodable records only of the topic that it checks', async () => {
    const sql = "select sum(b.value->>'total') from orders o join broken b on b.value->>'total' = o.value->>'id' where"
    await expect(query(`${sql} o.error is null`)).rejects.toThrow('is not JSON')
    await expect(query(`${sql} json_valid(o.value)`, { decode: new RecordDecoder({ value: 'json' }) })).rejects.toThrow(
      'cannot be decoded',
    )
    expect(await rows(`${sql} json_valid(b.value)`)).toEqual([[10]])
  })

  it.each([
    "select 1 from orders o join longs c on c.key = o.value->>'id'",
    "select 1 from orders where value->>'id' in (select key from longs)",
    'select 1 from (select max(value) as most from longs) where most > 9',
    'select 1 from longs where key in (1, 2, 3, 4, 5, 6, 7, 8, 10)',
    'select sum(value) from longs where offset = 1',
    "select key from longs except select value->>'id' from orders",
    "select count(*) from (select value->>'id' from orders intersect select key from longs)",
    'select key from longs union values (10)',
  ])('does not take the hex of binary data for a decimal number: %s', async (sql) => {
    await expect(query(sql)).rejects.toThrow('A binary key or value is hex text')
  })

  it('compares binary data with hex text, and with other binary data', async () => {
    const sql = `select o.value->>'id' from orders o join longs c on c.key = printf('%016x', o.value->>'id')
      where c.key = c.value and c.key like '%0' and c.key in (select key from longs)`
    expect(await rows(sql)).toEqual([[16]])
    const sets = "select key, 1 from longs except select printf('%016x', 10), 1 union select null, 2 order by 2"
    expect(await rows(sets)).toEqual([
      ['0000000000000010', 1],
      [null, 2],
    ])
  })

  it.each([
    "select e.value as v from lists, json_each(lists.value, '$.list') e",
    "select v from (select e.value as v from lists, json_each(lists.value->'list') e limit 9)",
    "select coalesce(e.value, l.value->>'none') as v from lists l, json_each(l.value->'list') e order by e.key",
  ])('tells the lists and objects in a list from text that looks like them: %s', async (sql) => {
    const result = await query(sql)
    expect(jsonRows(result, result.rows)).toBe('{"v":"[1]"}\n{"v":[1]}\n{"v":1}\n{"v":{"a":"{}"}}\n{"v":"{}"}\n')
  })

  it.each([
    ["select value->'list' from lists except select value->>'list' from lists", 0],
    ["select value->'list' from lists union select value->>'list' from lists", 1],
    [`select e.value from json_each('[{"url":"/"}]') e intersect select value from "shop.page-views"`, 1],
    ["select distinct e.value from lists, json_each(lists.value->'list') e", 4],
  ])('treats JSON and the same text as one value: %s', async (sql, count) => {
    expect(await rows(sql)).toHaveLength(count)
    expect(await rows(`select count(*) from (${sql})`)).toEqual([[count]])
  })

  it('gives a distinct value the JSON type of its first spelling', async () => {
    const result = await query(
      "select distinct v from (select e.value as v from lists, json_each(lists.value->'list') e limit 9)",
    )
    expect(jsonRows(result, result.rows)).toBe('{"v":"[1]"}\n{"v":1}\n{"v":{"a":"{}"}}\n{"v":"{}"}\n')
  })

  it('with a range leaves out old records that arrived late', async () => {
    expect(await query("select sum(value->>'total') from late", { sinceMs: 3_600_000 })).toMatchObject({
      rows: [[101]],
      notes: [],
    })
  })

  const JOIN = 'select count(*) from late l join orders o using (key)'

  it.each([
    [JOIN, { sinceMs: 3_600_000 }],
    [JOIN, { maxRecords: 10 }],
    [JOIN, { partitions: [0] }],
    ['select count(*) from late where key not in (select key from orders)', { from: { offset: 1 } }],
    ['select key from late except select key from orders', { to: { offset: 3 } }],
  ])('fails if a range leaves out records that it may have to match: %s, %j', async (sql, range) => {
    await expect(query(sql, range)).rejects.toThrow(/^The range leaves out records of (?:late|orders)/)
  })

  it('fails for such a range also if more records arrive meanwhile than it leaves out', async () => {
    const { admin } = cluster.client
    await using producer = cluster.client.producer()
    const partitionOffsets: typeof admin.partitionOffsets = async (partitions, position) => {
      const isBusy = partitions[0]?.topic === 'busy' && position === 'last-stable'
      if (isBusy) await producer.sendAll([1, 2, 3].map((id) => ({ topic: 'busy', value: String(id) })))
      return lookUp(partitions, position)
    }
    const lookUp = admin.partitionOffsets.bind(admin)
    using _spy = vi.spyOn(admin, 'partitionOffsets').mockImplementation(partitionOffsets)
    const sql = 'select count(*) from busy join empty using (key)'
    await expect(query(sql, { from: { offset: 1 } })).rejects.toThrow('The range leaves out records of busy')
    expect(await rows(sql, { from: { offset: 0 } })).toEqual([[0]])
  })

  it('accepts a range that leaves out nothing, or where topics are only appended', async () => {
    expect(await query(JOIN, { from: { offset: 0 }, maxRecords: 30 })).toMatchObject({ rows: [[18]], notes: [] })
    const sql = "select count(*) from (select 1 from late, json_each('[1]') union all select 1 from orders)"
    expect(await query(sql, { sinceMs: 3_600_000 })).toMatchObject({ rows: [[2]], notes: [] })
  })

  it('reads only the part of a joined topic that a condition selects, and all of the other', async () => {
    const { rows: found, seen } = await query(`${JOIN} where o.time >= '2026-01-31 12:00:20'`)
    expect(found).toEqual([[6]])
    expect(Object.fromEntries(seen.map(({ topic, records }) => [topic, records]))).toEqual({ late: 3, orders: 10 })
  })

  it('finds the same fields whether it keeps whole values or only the fields that it uses', async () => {
    const fields = "value->'id', value->>'id', value->>'$.at.city', value->'at', value->>'none'"
    for (const topic of ['fields', 'broken', 'mixed', 'large']) {
      const [some, whole] = [`select ${fields} from ${topic}`, `select ${fields} from (select * from ${topic})`]
      expect(await rows(some, { skipUndecodable: true })).toEqual(await rows(whole, { skipUndecodable: true }))
    }
  })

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
    expect(await rows("select value, value->>'id', key from mixed order by offset", { skipUndecodable: true })).toEqual(
      [
        ['{"id":1}', 1, null],
        ['tea', null, null],
        [null, null, 'gone'],
        ['quoted', null, null],
        ['12', null, null],
      ],
    )
    expect(await rows("select offset from mixed where value = 'tea' or value is null order by 1")).toEqual([[1], [2]])
  })

  it('keeps all digits of large numbers', async () => {
    expect(await rows("select value->>'id', 9007199254740993 from large")).toEqual([
      [9007199254740993n, 9007199254740993n],
    ])
  })

  it('finds the same records where a condition on a field makes it copy less', async () => {
    const sql = (value: string) => `select offset from fields where value->>'id' = ${value} order by 1`
    expect(await rows(sql('5'), { skipUndecodable: true })).toEqual([[0], [1], [3], [5]])
    expect(await rows(sql("'5'"), { skipUndecodable: true })).toEqual([[0], [1], [3], [5]])
  })

  it('says which values had no fields, and uses the others', async () => {
    const sql = `select sum(value->>'total'), max(json_object('at', value->'at')), max(json_extract(value, '$.total')) from broken
      where time > datetime('now', '-1 day')`
    expect(await query(sql, { skipUndecodable: true })).toMatchObject({
      rows: [[10, '{"at":{"city":"Ulm"}}', 10]],
      notes: [
        {
          kind: 'not-json',
          count: 2,
          message: '2 values of broken are not JSON and have no fields. The first one: partition 0 offset 1.',
        },
        { kind: 'not-utf8', count: 1, topic: 'broken' },
      ],
    })
    expect((await query('select count(*) from broken')).notes).toEqual([])
  })

  it('says which limits it has reached', async () => {
    const { notes } = await runQuery(cluster.client, 'select key from orders', {
      decode: new RecordDecoder(),
      maxRecords: 7,
      maxRows: 5,
    })
    expect(notes.map(({ message }) => message)).toEqual([
      'Only the last 7 of the records of orders were read.',
      'The result has more rows than these 5.',
    ])
  })

  it('can be about an empty topic, or none', async () => {
    expect(await rows('select * from empty')).toEqual([])
    expect(await rows('select count(*) from empty')).toEqual([[0]])
    expect(await rows('values (1, 2)')).toEqual([[1, 2]])
  })
})
