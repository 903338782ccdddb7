import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'
import { runStatement } from './statements.ts'

const SEED = process.env['MILLRACE_SEED'] ?? '1'

/** Values in ascending order, each with its spellings in JSON. */
const VALUES = [
  ['null'],
  ['-1.5', '-1.50', '"-1.5"'],
  ['5', '5.0', '"5"'],
  ['"007"'],
  ['10', '"10"'],
  ['18446744073709551615', '"18446744073709551615"'],
  ['"2026-01-31T13:00+01:00"', '"2026-01-31 12:00:00.000"', '"2026-01-31T12:00:00Z"'],
  ['"tea"'],
] as const

function rankOf(value: unknown): number {
  return VALUES.findIndex((spellings) => spellings.some((json) => json.replaceAll('"', '') === String(value)))
}

const OPERATORS = {
  union: (a, b) => a.union(b),
  intersect: (a, b) => a.intersection(b),
  except: (a, b) => a.difference(b),
} satisfies Record<string, (a: Set<number>, b: Set<number>) => Set<number>>

it(`distinct and set operators treat all spellings of a value as one (seed ${SEED})`, () => {
  const draw = new Draw(new SeededRandom(`sets ${SEED}`))
  const ranks = (): readonly number[] =>
    Array.from({ length: draw.between(0, 8) }, () => draw.between(0, VALUES.length - 1))
  const records = (own: readonly number[]) =>
    own.map((rank) => [null, `{"v":${draw.pick<string>(VALUES[rank] ?? [])}}`] as const)
  const select = (topic: string, start = 'select'): string =>
    draw.pick([`${start} value->>'v' as v from ${topic}`, `${start} * from (select value->>'v' as v from ${topic})`])
  for (let round = 0; round < 100 * inject('depth'); round++) {
    const [a, b] = [ranks(), ranks()]
    const [operator, apply] = draw.pick(Object.entries(OPERATORS))
    const [query, expected] = draw.pick([
      [`${select('a')} ${operator} ${select('b')}`, apply(new Set(a), new Set(b))],
      [select('a', 'select distinct'), new Set(a)],
    ] as const)
    const sql = draw.pick([
      `${query} order by 1`,
      `${query} order by v`,
      `select * from (${query}) order by 1`,
      `with c as (${query}) select v, v || '', json_array(v) from c order by 1`,
    ])
    const found = runStatement(sql, { a: records(a), b: records(b) }).map(([value]) => rankOf(value))
    expect([sql, found]).toEqual([sql, [...expected].toSorted((x, y) => x - y)])
  }
})

it(`min, max and < agree for numbers of any length, and for a long number beside text (seed ${SEED})`, () => {
  const draw = new Draw(new SeededRandom(`order ${SEED}`))
  const digits = (count: number): string => Array.from({ length: count }, () => draw.pick(['0', '1', '9'])).join('')
  const number = (length: number): string =>
    `${draw.pick(['', '-'])}${draw.between(1, 9)}${digits(length)}${draw.pick(['', '.5', `.${digits(20)}`])}`
  const long = (): string => `${draw.pick(['', '-'])}${draw.between(1, 9)}${digits(20)}1`
  const exact = (): string =>
    draw.pick([`#`, '(1.0 * # + 0)', `('[#]'->>0)`]).replace('#', number(draw.pick([0, 1, 15, 16, 18, 19, 25])))
  const pairs = Array.from({ length: 200 * inject('depth') }, () =>
    draw.pick([
      [exact(), exact()],
      [long(), draw.pick(["'2x'", "'-x'", "'1a'", "'tea'", "'2026-01-31'"])],
    ]),
  )
  const sql = `with pairs(a, b) as (values ${pairs.map((pair) => `(${pair.join()})`).join()})
    select a, b from pairs where (a < b) != (max(a, b) != a) or (a > b) != (min(a, b) != a)`
  expect(runStatement(sql)).toEqual([])
})

const TOPICS = {
  a: [
    ['10', '{"id":10,"n":3}'],
    ['9', '{"id":9,"n":null}'],
  ],
} as const

it.each([
  ["select key from a except select value->>'id' from a", []],
  ["select max(value->'n') from a", ['3']],
  ["select e.value || '' from json_each('[true, 1]') e", ['true', '1']],
  ['select key from a intersect values (9)', ['9']],
  ["select key from a union all select value->>'id' from a", ['10', '9', 10, 9]],
  ["select distinct key from a union all select distinct value->>'id' from a", ['10', '9', 10, 9]],
  ["select sum(distinct v) from (select key as v from a union all select value->>'id' from a)", [19]],
  ['select key, * from a order by 5', ['9', '10']],
  ['select x.* from (select key from a) x join a y on x.key = y.key order by key', ['9', '10']],
  ['select x.* from (select key from a) x join a y on x.key != y.key order by y.key', ['10', '9']],
  ['select key, key from a union select 1, 11 order by 2', ['9', '10', 1]],
  ['select 11 as n union select key from a order by key', ['9', '10', 11]],
  ['with recursive c(x) as (select 11) select key from a union all select x from c order by 1', ['9', '10', 11]],
])('%s gives %j', (sql, expected) => {
  expect(runStatement(sql, TOPICS).map(([value]) => value)).toEqual(expected)
})
