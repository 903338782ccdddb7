// Generates random records in several formats, and random conditions with a model of their expected results.
import type { SeededRandom } from '@millrace/runtime'

/** The model of a record. Numbers are in units of 10^-18 and times in nanoseconds, so all are bigints. */
export interface Sample {
  readonly offset: number
  readonly format: 'cents' | 'fine' | 'json' | 'escaped' | 'text' | 'broken' | 'bytes' | 'deletion'
  readonly time: bigint
  /** The record's fields, or null if it has none. */
  readonly fields:
    | (Readonly<Record<'amount' | 'price' | 'id' | 'at', bigint | null>> & { readonly name: string })
    | null
}

export const ONE = 10n ** 18n
export const MS = 10n ** 6n
const CENT = ONE / 100n
const NOON = BigInt(Date.UTC(2026, 0, 31, 12)) * MS

const PRICES = [-1050n, -5n, 0n, 950n, 2500n, 10_000n, 12_000n, 99_999n].map((cents) => cents * CENT)
const AMOUNTS = [...PRICES, 950n * CENT + 1n, 950n * CENT - 1n, 1n, -1050n * CENT - 1n, 10n ** 37n + 1n]
const IDS = [7n, 100n, 2n ** 53n, 2n ** 53n + 1n, 2n ** 63n - 1n, -(2n ** 63n)].map((id) => id * ONE)
const TIMES = [-43_200_000n, -1n, 0n, 1n, 500n, 1_000n, 60_000n, 3_600_000n, 43_200_000n].map((ms) => NOON + ms * MS)
const INSTANTS = [...TIMES, NOON + 1n, NOON - 1_000n]
export const NAMES = ['München', 'MÜNCHEN', 'Ulm', 'a/b', 'tea 🍵', 'say "tea"'] as const

export function oneOf<T>(random: SeededRandom, all: readonly T[]): T {
  return all[random.below(all.length)] as T
}

export function drawSample(random: SeededRandom, offset: number): Sample {
  const formats = [
    'cents',
    'cents',
    'fine',
    'fine',
    'json',
    'json',
    'escaped',
    'escaped',
    'text',
    'broken',
    'bytes',
    'deletion',
  ] as const
  const format = oneOf(random, formats)
  const maybe = (all: readonly bigint[]): bigint | null => (random.below(8) === 0 ? null : oneOf(random, all))
  const fields = {
    amount: maybe(format === 'cents' ? PRICES : AMOUNTS),
    price: maybe(PRICES),
    id: maybe(IDS),
    at: maybe(format === 'cents' || format === 'fine' ? TIMES : INSTANTS),
    name: oneOf(random, NAMES),
  }
  return { offset, format, time: oneOf(random, TIMES), fields: formats.indexOf(format) < 8 ? fields : null }
}

/** Formats a decimal with at least `scale` fractional digits. */
export function decimalText(units: bigint, scale: number): string {
  const digits = String(units < 0n ? -units : units).padStart(19, '0')
  const fraction = digits.slice(-18).replace(/0+$/, '').padEnd(scale, '0')
  return `${units < 0n ? '-' : ''}${digits.slice(0, -18)}${fraction === '' ? '' : `.${fraction}`}`
}

/** Formats a time in a random zone, and randomly omits optional parts. */
export function timeText(random: SeededRandom, nanos: bigint): string {
  const [zone, minutes] = oneOf(random, [
    ['Z', 0],
    ['', 0],
    ['+00:00', 0],
    ['+01:00', 60],
    ['-09:30', -570],
  ] as const)
  const seconds = new Date(Number(nanos / MS) + minutes * 60_000).toISOString().slice(0, 19)
  const digits = String(nanos % 10n ** 9n)
    .padStart(9, '0')
    .replace(/0+$/, '')
    .padEnd(3 * random.below(3), '0')
  const text = digits === '' ? seconds : `${seconds}.${digits}`
  return `${random.below(2) === 0 ? text : text.replace('T', ' ')}${zone}`
}

export interface Operand {
  readonly name: string
  /** The expression in the syntax of both SQL and the search. */
  readonly sql: string
  readonly of: (sample: Sample) => bigint | null
  readonly literal: (random: SeededRandom) => readonly [sql: string, value: bigint]
}

function numberOf(name: 'amount' | 'price' | 'id', all: readonly bigint[]): Operand {
  const literal: Operand['literal'] = (random) => {
    const value = oneOf(random, all)
    const text = decimalText(value, name === 'id' ? 0 : random.below(4))
    // Never quote the number for `price`. Prices are text, and two texts are equal only if they are spelled the same.
    return [name !== 'price' && random.below(4) === 0 ? `'${text}'` : text, value]
  }
  return { name, sql: `value->>'${name}'`, of: ({ fields }) => fields?.[name] ?? null, literal }
}

function timeLiteral(random: SeededRandom): ReturnType<Operand['literal']> {
  const value = oneOf(random, INSTANTS)
  return [value % MS === 0n && random.below(5) === 0 ? String(value / MS) : `'${timeText(random, value)}'`, value]
}

export const OPERANDS: readonly Operand[] = [
  numberOf('amount', AMOUNTS),
  numberOf('price', AMOUNTS),
  numberOf('id', IDS),
  { name: 'at', sql: "value->>'$.at'", of: ({ fields }) => fields?.at ?? null, literal: timeLiteral },
  { name: 'time', sql: 'time', of: ({ time }) => time, literal: timeLiteral },
]

/**
 * An SQL condition, with a function that computes its expected result for a sample. The function returns null for SQL's
 * unknown.
 */
export interface Condition {
  readonly sql: string
  readonly fits: (sample: Sample) => boolean | null
}

const SIGNS: readonly (readonly [string, (a: bigint, b: bigint) => boolean])[] = [
  ['=', (a, b) => a === b],
  ['!=', (a, b) => a !== b],
  ['<', (a, b) => a < b],
  ['<=', (a, b) => a <= b],
  ['>', (a, b) => a > b],
  ['>=', (a, b) => a >= b],
]

export function drawComparison(random: SeededRandom, { name, sql, of, literal }: Operand): Condition {
  const [[first, a], [second, b]] = [literal(random), literal(random)]
  const list = Array.from({ length: oneOf(random, [1, 2, 9]) }, () => literal(random))
  const [sign, holds] = oneOf(random, SIGNS)
  const not = random.below(3) === 0 ? 'not ' : ''
  const other = OPERANDS.find((candidate) => candidate.name === { amount: 'price', at: 'time' }[name])
  const when = (text: string, test: (value: bigint, sample: Sample) => boolean | null): Condition => ({
    sql: text,
    fits: (sample) => (of(sample) === null ? null : test(of(sample) as bigint, sample)),
  })
  const beside = (counterpart: Operand): Condition =>
    when(`${counterpart.sql} ${sign} ${sql}`, (value, sample) =>
      counterpart.of(sample) === null ? null : holds(counterpart.of(sample) as bigint, value),
    )
  return oneOf(random, [
    when(`${sql} ${sign} ${first}`, (value) => holds(value, a)),
    when(`${sql} ${not}between ${first} and ${second}`, (value) => (value >= a && value <= b) === (not === '')),
    when(
      `${sql} ${not}in (${list.map(([text]) => text).join()})`,
      (value) => list.some(([, one]) => one === value) === (not === ''),
    ),
    ...(other === undefined ? [] : [beside(other)]),
  ])
}

export function drawCondition(random: SeededRandom, depth: number): Condition {
  const kind = random.below(depth === 0 ? 5 : 9)
  if (kind === 0) {
    const start = oneOf(random, ['mün', 'tea', 'ULM'])
    const fits: Condition['fits'] = ({ fields }) => fields?.name.toLowerCase().startsWith(start.toLowerCase()) ?? null
    return { sql: `value->>'name' like '${start}%'`, fits }
  }
  if (kind < 5) return drawComparison(random, oneOf(random, OPERANDS))
  const [a, b] = [drawCondition(random, depth - 1), drawCondition(random, depth - 1)]
  if (kind === 5)
    return { sql: `not (${a.sql})`, fits: (sample) => (a.fits(sample) === null ? null : a.fits(sample) === false) }
  const decisive = kind === 6
  return {
    sql: `(${a.sql} ${decisive ? 'or' : 'and'} ${b.sql})`,
    fits: (sample) => {
      const both = [a.fits(sample), b.fits(sample)]
      return both.includes(decisive) ? decisive : both.includes(null) ? null : !decisive
    },
  }
}
