import { DatabaseSync } from 'node:sqlite'
import { afterAll, describe, expect, it } from 'vitest'
import { addFunctions } from '../../src/engine/functions.ts'
import { rewriteStatement } from '../../src/engine/rewriting/statement.ts'

const warnings: string[] = []
const db = new DatabaseSync(':memory:')
const plain = new DatabaseSync(':memory:')
const withOwnErrors = addFunctions(db, (sentence) => warnings.push(sentence()))
for (const database of [db, plain])
  database.exec(`
    create table t (n integer, key text, value text, "a b" text);
    insert into t values (1, 'b', '{"a":3,"l":[1,2]}', 'x'), (2, 'a', '{"a":1.5,"l":[]}', null), (3, 'b', '{"b":{"c":7}}', 'Y'), (4, null, null, 'y');
    create table topic (offset integer, time text);
    insert into topic values (0, '2026-01-31 12:00:00.000'), (1, '2026-01-31 13:00:00.000'), (2, '2026-01-31 11:00:00.000');
    create table times (n integer, at text);
    insert into times values (1, '2026-01-31T13:00:00+01:00'), (2, '2026-01-31 12:30:00.000'), (3, '2026-01-31T12:00:00Z'), (4, '2026-01-31T11:59:59.999999999Z')`)
afterAll(() => [db, plain].forEach((database) => database.close()))

function rows(sql: string): readonly Readonly<Record<string, unknown>>[] {
  return withOwnErrors(() => db.prepare(rewriteStatement(sql).sql).all())
}

describe('a rewritten statement', () => {
  it.each([
    'select *, t.*, t.n, (key), n + 1, - - n, not n = 1, n > 1 = 1, 1 << n, 0x1f, 1_000, x\'00ff\', [a b], "a b" c from t; -- end',
    'select distinct key, count(*) over w, sum(n) filter (where n > 1) over (order by n range 1 preceding) from t window w as (partition by key) order by 1 desc nulls last, 3',
    "select key, max(n), value, count(distinct key), group_concat(n, '' order by n desc) from t group by key having min(n) < 3 order by key",
    "select value->>'a', value->'b'->>'c', value->>'b'->>'$.c', json_object('l', value->'l'), json_extract(value, '$.a') from t",
    "select t.n, e.value from t, json_each(t.value, '$.l') as e where e.value between 1 and 1 + 1 and t.n not between 2 and 3",
    "select n from t where key not in ('a', null) or key in () or n in (1, 2, 5, 6, 7, 8, 9, 10, 11) and key is not 'a'",
    'select n, key in (select key from t u where u.n > t.n), n not in (select null), exists (select 1 from t u where u.n > t.n) from t',
    "select n, key isnull, key notnull, key not null, key is distinct from 'a', n is true, key is not distinct from null from t",
    `select n from t where "a b" = 'y' collate nocase or "a b" not like 'x!%' escape '!' and key glob '[ab]' order by "a b" collate nocase, 1`,
    "select case key when 'a' then 1 when 'b' then case when n > 1 then 2 end else 0 end, cast(n as decimal(5, 2)), nullif(n, 2), max(n, 2.5) from t",
    "select n from t where (key, n) > ('a', 2) and (key, n) in (select key, n from t) and (n, key) != (select 1, 'b')",
    'with recursive c(x) as (select 1 union all select x + 1 from c where x < 4 order by 1 desc) select x from c limit 2 offset 1',
    'select key as k, n from t union select key, 9 from t except select null, 4 order by k desc, 2 limit 4',
    'select "max(n)", m from (select max(n), min(key) m from t) a left join (t join t u using (n)) on a.m = t.key',
    'select x.n, y.n from ((select n from t)) x join (t) y on x.n = y.n + 1',
    'select distinct total from (select n as Total from t)',
    'select -n as n, n as m from t order by n, t.n',
    'values (1 < 2, 2), (3, 4)',
    `select column1->>'a' collate nocase, column1->>'a' collate nocase = 'tea', column1->>'a' collate nocase in ('TEA', 'x') from (values ('{"a":"Tea"}'))`,
    'select n in ((select n from t where n > 1)), n not in ((select n from t where n > 2)) from t',
    'select a.* from topic a join topic b on a.offset < b.offset order by time desc',
    "select (key, n) < ('b', 3), (key, n) >= ('b', 3), (key, n) = (null, 1), (key, n) != (null, 1), (key, n) is (null, 4) from t",
    'select 12 / n / 2, 2 * n / 4, sum(n) over () / 3 from t',
    `select column1 like 'a!%!_!!%' escape '!', column1 like 'aA%%' escape 'A', column1 like '_%' escape null from (values ('a%_!z'), ('ab_!'), ('a%x!'))`,
  ])('gives what SQLite gives for plain values: %s', (sql) => {
    expect(rows(sql)).toEqual(plain.prepare(sql).all())
  })

  it.each([
    ["select n from times where at = '2026-01-31 12:00'", [1, 3]],
    ["select n from times where at not between '2026-01-31T12:00:00Z' and datetime('2026-01-31 12:29')", [2, 4]],
    ['select n from times where at >= 1769862600000', [2]],
    ['select n from times where at in (select 1769860800000)', [1, 3]],
    ['select n from times order by at, n', [4, 1, 3, 2]],
    ['select n, at from times union all select 0, null order by 2, 1', [0, 4, 1, 3, 2]],
    ['with c(n, time) as (select * from times) select * from c order by time, n', [4, 1, 3, 2]],
    ['select n, max(at) from times', [2]],
    ["select sum(column1) as n from (values (10.1), ('20.2'), (null))", [30.3]],
    ["select sum(column1) as n from (values (9223372036854775807), (1), ('0.01'))", ['9223372036854775808.01']],
    ['select avg(column1) over (rows 1 preceding) as n from (values (0.1), (0.2), (4), (5))', [0.1, 0.15, 2.1, 4.5]],
    ['select total(n) as n from t where 0 union all select sum(n) from t where 0', [0, null]],
    ['select count(distinct at) as n from times', [3]],
    ['select count(*) as n from times group by at order by min(at)', [1, 2, 1]],
    ["select max(column1) as n from (values ('9.50'), ('120.00'), (25), ('-130'))", ['120.00']],
    [
      "select column1 as n from (values ('0100'), ('a000'), ('00ff'), ('01e5'), ('0099')) order by 1",
      ['0099', '00ff', '0100', '01e5', 'a000'],
    ],
    ["select '1.10' = '1.1' as n union all select '1.10' = 1.1 union all select 'n/a' > 1", [0, 1, 0]],
    ["select '1.123456789012345678' > 1.123456789012345677 as n union all select 'ÄRGER' like 'ä%'", [1, 1]],
    ['select n from times order by row_number() over (order by at, n range unbounded preceding)', [4, 1, 3, 2]],
    [
      'select count(*) over (order by at range between current row and unbounded following) as n from times order by at',
      [4, 3, 3, 1],
    ],
    ['select n from times where (at, n) > (1769860800000, 1)', [2, 3]],
    ['select count(*) over (order by time range 3600000 preceding) as n from topic order by offset', [2, 2, 1]],
    ["select (select count(json_each.key) from json_each(value, '$.l')) as n from t", [2, 0, 0, 0]],
    ["select n from t where 2 in (select value from json_each(value->'l'))", [1]],
    ['select cast(3 as decimal(10, 2)) / 2 as n union all select cast(1.005 as numeric(5, 2))', [1.5, 1.01]],
    ["select cast('9007199254740993' as numeric) / 1 || '' as n", ['9007199254740993']],
    ["select ('9.50', 1) = (9.5, 1) as n", [1]],
    [
      "select ('9.50', 'a', 7) in (select 9.5, 'a', '007') as n union all select ('9.50', 1) in (select '9.5', 1)",
      [1, 0],
    ],
    ["select max(column1) as n from (values (1.5), ('-Infinity')) union all select 'Infinity' > 1e300", [1.5, 1]],
    [
      `select group_concat('[12345678901234.56]'->>0) as n union all select 'x' || ('[0.30000000000000004]'->>0)`,
      ['12345678901234.56', 'x0.30000000000000004'],
    ],
    ["select 'MÜN_1' like 'mün!_%' escape '!' as n union all select 'MÜNZ' like 'mün!_%' escape '!'", [1, 0]],
    ["select 'ΟΔΟΣΤΡΩΜΑ' like 'ΟΔΟΣ%' as n union all select 'İzmir' like '_zmir'", [1, 1]],
  ])('%s', (sql, expected) => {
    expect(rows(sql).map(({ n }) => n)).toEqual(expected)
  })

  it.each([
    'case abs(random() % 2) when 0 then 1 when 1 then 1 end',
    'abs(random() % 2) in (0, 1)',
    'abs(random() % 2) * 10 not between 4 and 6',
  ])('draws a random number once: %s', (always) => {
    const sql = `with recursive c(x) as (select 1 union all select x + 1 from c where x < 200) select sum(${always}) as n from c`
    expect(rows(sql)).toEqual([{ n: 200 }])
  })

  const RECORD = `(select '{"s":"Ada","n":5,"d":1.50,"b":true,"t":"true","l":[1,2]}' as value, 'text' as other)`

  it.each([
    ["value->>'s' || ' ' || value->>'d' || coalesce(value->>'b', '')", 'Ada 1.50true'],
    ["'n=' || value->>'n' + 1", 'n=6'],
    ["sqrt(4) + coalesce(ln(value->>'none'), 1)", 3],
    ["-value->>'n'", -5],
    ["value->>('$.l[' || 1 || ']') * 2 + value->>('n') * 2", 14],
    ["(value->>'s') || (value->'l')", 'Ada[1,2]'],
    ["(select sum(column1->'n') from (values ('{\"n\":2}'), ('{\"n\":null}')))", 2],
    [`iif('{"b":null}'->'b', 'yes', 'no')`, 'no'],
    [`'{"n":null}'->'n' * 2`, null],
    ["value->>'s' || ': ' || (value->'l')", 'Ada: [1,2]'],
    ["value->'l' || ' and ' || coalesce(value->'none', '[]')", '[1,2] and []'],
    ["coalesce(value->'none', 'none') = 'none'", 1],
    ["mod(value->>'n' / 3.0, 60)", 5 / 3],
    ['mod(10, 2 * pi())', 3.716814692820414],
    ['1769860800123456.0 % 1000', 456],
    ["cast('007' as string)", '007'],
    ["value->>'d' % 0.4", 0.3],
    ["'18446744073709551615' % 10", 5],
    ['10.1 + 20.2', 30.3],
    ["cast(round(value->>'d') as text) || floor(value->>'d') || length(value->>'d' * 2)", '211'],
    ["'' || value->>'d' * 1e-7", '0.00000015'],
    ["replace('$' || value->>'n', '$', '') / 2", 2.5],
    ["strftime('%H', '2026-01-31 07:00') / 6", 1],
    ["(with a as (select value->>'n' as n), b as (select cast(n as integer) as n from a) select n / 2 from b)", 2],
    ["(select b like 'true' and d || '' = '1.50' from (select value->>'b' as b, value->>'d' as d))", 1],
    [
      `(select json_object('n', n, 'l', l) from (select '[18446744073709551615]'->>0 as n, value->'l' as l))`,
      '{"n":18446744073709551615,"l":[1,2]}',
    ],
    ['1.1 * 1.1 - 0.01', 1.2],
    ['-abs(floor(-12345678901234567890.5)) + 0.25', '-12345678901234567890.75'],
    ["round('12345678901234567890.125', 2)", '12345678901234567890.13'],
    ["'12345678901234567890.10' / 3", '4115226300411522630.033333'],
    ['cast(1.0 * 9007199254740993 / 2 as text)', '4503599627370496.5'],
    ["value->>'n' / 2", 2.5],
    ["cast(value->>'n' as integer) / 2", 2],
    ["(with c(x) as (select value->>'n') select y / 2 from (select 1 as y where 0 union select x from c))", 2.5],
    ['(select d / 2 + c / 2 from (select cast(3 as decimal) as d, count(*) as c))', 1.5],
    ["json_array('[12345678901234.56]'->>0, 12345678901234.55 + 0.01)", '[12345678901234.56,12345678901234.56]'],
    ["value->>'t' and value->'b'", 1],
    ["not coalesce(value->>'t', false)", 0],
    ["iif(json_extract(value, '$.t'), 'yes', 'no')", 'yes'],
    ["(select count(*) from (select value->>'t' as flag) where flag)", 1],
    ["cast(value->>'t' as boolean)", 1],
    ["cast(value->>'d' as integer)", 1],
    ["nullif(value->>'b', '') || iif(value->>'t', value->>'d', '')", 'true1.50'],
    [`value->'s' = '"Ada"' and value->'n' = 5`, 1],
  ])('%s is %j', (sql, n) => {
    expect(rows(`select ${sql} as n from ${RECORD}`)).toEqual([{ n }])
  })

  it.each([
    ["(select 1 from times, json_each(value->'l'))", 'Name the table'],
    ['count(*) over (order by other range 1 preceding)', 'not a number'],
    ["value->>'n' / 0", 'division by zero'],
    ["value->>'l' / 2", 'not a number'],
    ["sum(value->>'s')", 'not a number'],
    ['(select sum(1 / column1) from (values (1), (0)))', 'division by zero'],
    ["cast(value->>'s' as integer)", 'not a number'],
    ["value->>'n' * 9223372036854775807", 'out of range'],
    ["sqrt(-value->>'n')", 'is undefined'],
    ["not value->>'s'", 'neither true nor false'],
    ["value->>'s'->>'x'", 'malformed JSON'],
    ["value->'l' || '[3]'", 'does not join'],
    ["coalesce(value->'l', '[]') || '[3]'", 'does not join'],
    ["value->'l' || json_array(3)", 'does not join'],
    ["sum(value->>'s' collate nocase)", 'not a number'],
    ["'1e600' * '1e600'", 'out of range'],
    ["value->'l'->>0 + 1", 'ambiguous'],
    ["cast('18446744073709551615' as bigint)", 'out of range'],
    ["value->'s' = 'Ada'", 'Use ->>'],
    ["value->'s' in (1, 2, 3, 4, 5, 6, 7, 8, 'Ada')", 'Use ->>'],
  ])('%s fails: %s', (sql, message) => {
    expect(() => rows(`select ${sql} from ${RECORD}`)).toThrow(message)
  })

  it('says why a field of text and an invalid time are null', () => {
    warnings.length = 0
    expect(rows(`select coalesce(other->>'a', date(other), date(null)) as n from ${RECORD}`)).toEqual([{ n: null }])
    expect([...new Set(warnings)]).toEqual([
      expect.stringContaining('"text" is not JSON'),
      expect.stringContaining('date gives null'),
    ])
  })

  it('warns of comparisons that are probably mistakes', () => {
    warnings.length = 0
    rows("select at > 1769860800, at = '2026-02-30', at = 'other', 'n/a' = 1 from times where n = 1")
    expect(warnings).toEqual([
      expect.stringContaining('not as seconds'),
      expect.stringContaining('"2026-02-30" is not a valid time'),
    ])
  })

  it.each([
    'select * from times order by 2',
    'select *, count(*) from times group by 2',
    'select * from times union all select * from times order by 2',
  ])('is refused if it would sort by a column that is not known: %s', (sql) => {
    expect(() => rewriteStatement(sql)).toThrow('which column "by 2" means')
  })

  it('knows which columns hold JSON, and which hold numbers', () => {
    const sql = `select *, value->'a' as j, value->>'a' as f, n + 1, coalesce(s, 0) as c, coalesce(s, 'none') as d
      from (select value, n, json_array() as l, sum(n) as s from t)`
    const result = rewriteStatement(sql)
    const formats = ['value', 'l', 'j', 's', 'n + 1', 'c', 'n', 'f', 'd'].map((name) => result.formatOf(name))
    expect(formats.join(' ')).toBe('json json json number number number plain plain plain')
  })
})

it.each([
  ['value', '{"id":18446744073709551615,"l":[1.123456789012345678,{"x":1e999}]}'],
  ["value->>'id'", '18446744073709551615'],
  ["json_extract(value, '$.l[0]')", '1.123456789012345678'],
  ["value->>'$.l[1].x' > 1e308", 1],
  ["value->>'id' = 18446744073709551614", 0],
  ["(select group_concat(e.value, ' ') from json_each(value, '$.l') e)", '1.123456789012345678 {"x":1e999}'],
  ["('[12345678901234567891e3]'->>0) + 1", '12345678901234567891001'],
  ["'[12345678901234567891e3]'->>0 = 12345678901234567891000", 1],
  ["(select e.value - 1 from json_each('[12345678901234567891e3]') e)", '12345678901234567890999'],
  ['12345678901234567891e3 > 12345678901234567890e3', 1],
  ['-.12345678901234567891', '-0.12345678901234567891'],
  ['12345678901234567891. + 1', '12345678901234567892'],
  ['1_234_567_890_123_456_789.1 + 1e3', '1234567890123457789.1'],
  ["(select max(atom) from json_tree(value, '$.l[0]'))", '1.123456789012345678'],
])('a number that SQLite would round keeps its digits in %s', (sql, n) => {
  const record = `(select '{"id":18446744073709551615,"l":[1.123456789012345678,{"x":1e999}]}' as value)`
  expect(rows(`select ${sql} as n from ${record}`)).toEqual([{ n }])
})
