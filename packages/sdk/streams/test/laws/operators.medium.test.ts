// Compares the calls that the generator makes with the report of the public API.
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { App } from '../../src/api/app.ts'
import { GroupedTable, Stream, Table, Windowed } from '../../src/api/stream.ts'
import { drawProgram } from './operators.ts'

const API = readFileSync(new URL('../../../../../api/streams.d.ts', import.meta.url), 'utf8')
const CLASSES = { App, Stream, Windowed, Table, GroupedTable }
const NOT_OPERATORS = ['run', 'check', 'topology', 'describe']
const OPTION_TYPES = /\b(\w+Options?|Aligned|Lateness|ExpiringState|Aggregates?|\w+Kind|Emit)\b/g

function find(text: string, pattern: RegExp): string[] {
  return [...new Set(Array.from(text.matchAll(pattern), ([, name]) => name as string))]
}

function declaration(name: string): string {
  return new RegExp(`(?:class|interface|type) ${name}\\b[^]*?(?=\n\n|\nexport)`).exec(API)?.[0] ?? ''
}

/** Returns the names of the options in the parameters of a method, and the strings that they accept. */
function optionsOf(parameters: string): string[] {
  const texts = new Set([parameters])
  for (const text of texts)
    for (const type of find(text, OPTION_TYPES)) texts.add(declaration(type).replace(/<Kind extends \w+>/, ''))
  const all = [...texts].join('\n')
  return [/readonly (\w+)\??:/g, /^ {2}(\w+)\??\(/gm, /'(\w+)'/g].flatMap((pattern) => find(all, pattern))
}

function wordsIn(value: unknown): string[] {
  if (typeof value === 'string') return [value]
  if (value?.constructor !== Object) return []
  return Object.entries(value).flatMap(([name, part]) => [name, ...wordsIn(part)])
}

const OPERATORS = Object.entries(CLASSES).flatMap(([owner, { prototype }]) =>
  Array.from(declaration(owner).matchAll(/^ {2}(\w+)([<(][^]*?)\): /gm))
    .filter(([, method = '']) => !NOT_OPERATORS.includes(method))
    .map(([, method = '', parameters = '']) => ({ owner, prototype, method, options: optionsOf(parameters) })),
)
const calls = new Map<string, unknown[][]>()

beforeAll(() => {
  for (const { owner, prototype, method } of OPERATORS)
    calls.set(owner + method, vi.spyOn(prototype as unknown as Record<string, () => void>, method).mock.calls)
  for (let seed = 1; seed <= 300; seed++) drawProgram(seed)
  for (const [name, all] of calls) calls.set(name, [...all])
})
afterAll(() => void vi.restoreAllMocks())

it('finds the operators and their options in the report', () => {
  expect(new Set(OPERATORS.map(({ owner }) => owner))).toEqual(new Set(Object.keys(CLASSES)))
  expect(OPERATORS.flatMap(({ options }) => options)).toEqual(expect.arrayContaining(['zone', 'outer', 'onTimer']))
})

it.each(OPERATORS)('the generator calls $owner $method with every option', ({ owner, method, options }) => {
  const made = calls.get(owner + method) ?? []
  const used = new Set(made.flat().flatMap(wordsIn))
  expect(made.length).toBeGreaterThan(0)
  expect(options.filter((option) => !used.has(option))).toEqual([])
})

it('the generator uses every built-in aggregate', () => {
  const used = calls.get('Streamaggregate')?.concat(calls.get('Windowedaggregate') ?? [])
  const builtIn = find(API, /function (?!aggregator)(\w+).*\): (?:Reversible|Aggregate)</g)
  expect(builtIn).toContain('count')
  expect([...new Set(used?.flat().flatMap(wordsIn))]).toEqual(expect.arrayContaining(builtIn))
})
