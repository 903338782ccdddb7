import { describe, expect, it } from 'vitest'
import { planPushdown } from '../../src/sql/pushdown.ts'

const NONE = {
  key: null,
  fields: [],
  partitions: null,
  startOffset: null,
  endOffset: Infinity,
  fromMs: null,
  fromSql: null,
}
const DAY = Date.UTC(2026, 0, 31)

describe('conditions that make a query read less', () => {
  it.each([
    ['select * from t where offset >= 0', { startOffset: 0 }],
    ['select * from t where offset between -1 and 7', { startOffset: 0, endOffset: 8 }],
    ['select * from t where offset > -1', { startOffset: 0 }],
    ["select * from t where time >= '1969-01-01'", { fromMs: 0 }],
    ['select * from u left join t as x on 1 where x.offset >= 5 and u.offset < 9 and offset < 7', { startOffset: 5 }],
    ["with c as (select * from u) select count(*) as t from t, c where t.key = 'a' and c.offset = 1", { key: 'a' }],
    ["select * from t where t.key = 'a' and key in (select key from u)", { key: 'a' }],
    ['select * from t where offset = 5', { startOffset: 5, endOffset: 6 }],
    ['select * from "a-b" x where x.offset >= 5 and "offset" < 9 and 1 order by key', { startOffset: 5, endOffset: 9 }],
    [
      'select * from t where offset between 5 and 7 and partition = 2',
      { startOffset: 5, endOffset: 8, partitions: [2] },
    ],
    ["select count(*) from t where key = 'it''s' group by value", { key: "it's" }],
    [
      "select * from t where value->>'Id' = 5 and t.value->>'status' == 'new' and value->>'$.a' = 1",
      {
        fields: [
          { name: 'Id', equals: 5 },
          { name: 'status', equals: 'new' },
        ],
      },
    ],
    ["select * from t where time > '2026-01-31' and (offset = 1 or key = 'a')", { fromMs: DAY }],
    [`select * from t where time >= ${DAY}`, { fromMs: DAY }],
    ["select * from t where time >= datetime('now', '-10 minutes')", { fromSql: "datetime('now', '-10 minutes')" }],
  ])('%s', (sql, found) => {
    expect(planPushdown(sql, 't')).toMatchObject({ ...NONE, ...found })
  })

  it.each([
    "select * from t where key = 'a' or offset = 5",
    "select * from t where key = 'a' and value = ';' or offset = 5",
    "select * from t where not key = 'a'",
    "select * from t where key = 'a' = 0",
    "select * from t where key = 'a' || value",
    'select * from t where value between 1 and offset > 5',
    'select * from t where offset + 1 = 5',
    "select * from t where value->>'id' = 5.5",
    "select * from t where value->>'id'->>'x' = 5",
    "select * from t where value->>'id' > 5",
    "select * from t where key->>'id' = 5",
    'select * from t where offset > -5 + partition',
    'select * from t where value = offset = 5',
    "select * from t, u where key = 'a'",
    "select * from t left join u on 1 where key = 'a'",
    "select * from t left join u on t.key = 'a' where u.key = 'a'",
    "select * from t x join t y on 1 where x.key = 'a'",
    "select * from t x join u as t on 1 where t.key = 'a'",
    "select * from t where t.key = 'a' and offset in (select offset from [t])",
    "with c as (select * from t) select * from t, c where t.key = 'a'",
    "select * from (select * from t limit 5) t where t.key = 'a'",
    "select * from t where key = 'a' union select * from t",
    "select (select count(*) from t) from t where key = 'a'",
    "select * from t where key = 'A' collate nocase",
    "select count(*) filter (where key = 'a') from t",
    "select * from t where time < '2026-01-31'",
    'select * from t where time > datetime(value)',
    "select * from t -- where key = 'a'",
  ])('nothing is concluded from %s', (sql) => {
    expect(planPushdown(sql, 't')).toMatchObject(NONE)
  })

  it('a topic is found in each kind of quotation marks', () => {
    const sql = (other: string): string => `select 1 from "a-b" x join ${other} y on 1 where x.key = 'a'`
    for (const other of ['"a-b"', '`a-b`', '[a-b]']) expect(planPushdown(sql(other), 'a-b')).toMatchObject(NONE)
    expect(planPushdown(sql('[a-c]'), 'a-b').key).toBe('a')
  })

  it('only the columns that are named are read', () => {
    const columns = (sql: string) => [...planPushdown(sql, 't').columns]
    expect(columns('select count(*) from t')).toEqual([])
    expect(columns('select Key, "VALUE" from t')).toEqual(['key', 'value'])
    expect(columns("select 1.0 * offset, '*' from t")).toEqual(['offset'])
    expect(columns('select 1, * from t')).toHaveLength(7)
    expect(columns('select t.* from t')).toHaveLength(7)
    expect(columns('select 1 from t natural join u')).toHaveLength(7)
  })
})
