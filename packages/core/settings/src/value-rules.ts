import { LONG_MAX, LONG_MIN } from '@millrace/base'
import type { ConfigType } from './config-key.ts'

/** A setting's type and validation rule. */
export interface ValueRule {
  readonly type: ConfigType
  /**
   * Returns null if the text is valid. Otherwise returns what a valid value must look like, as a phrase that an error
   * message appends to "KEY=VALUE: ".
   */
  problem(text: string): string | null
}

/** The declaration of one broker setting in the settings tables. */
export type Declared = readonly [rule: ValueRule, fallback: string | null, documentation: string, dynamic?: 'dynamic']

interface Range {
  readonly min?: number
  readonly max?: number
}

const INT = { min: -0x8000_0000, max: 0x7fff_ffff }
const SHORT = { min: -0x8000, max: 0x7fff }
const LONG = { min: LONG_MIN, max: LONG_MAX }

export const boolean: ValueRule = {
  type: 'boolean',
  problem: (value) => (/^(true|false)$/i.test(value.trim()) ? null : 'must be true or false'),
}

export const text: ValueRule = { type: 'string', problem: () => null }
export const list: ValueRule = { type: 'list', problem: () => null }
export const className: ValueRule = { type: 'class', problem: () => null }
export const password: ValueRule = { type: 'password', problem: () => null }

export function int(range: Range = {}): ValueRule {
  return integer('int', INT, range)
}

export function short(range: Range = {}): ValueRule {
  return integer('short', SHORT, range)
}

export function long(range: Range = {}): ValueRule {
  return integer('long', LONG, range)
}

export function double(range: Range = {}): ValueRule {
  return { type: 'double', problem: (value) => decimalProblem(value, range) }
}

/** Accepts the same values as the given rule, except one number. */
export function except({ type, problem }: ValueRule, refused: number, instead: string): ValueRule {
  return { type, problem: (value) => (parseInteger(value) === refused ? `must be ${instead}` : problem(value)) }
}

/** Accepts exactly one of these words, case-sensitively. */
export function oneOf(...words: readonly string[]): ValueRule {
  const problem = `must be ${formatChoices(words)}`
  return { type: 'string', problem: (value) => (words.includes(value.trim()) ? null : problem) }
}

/** Accepts one of these words, ignoring case. */
export function oneOfIgnoreCase(...words: readonly string[]): ValueRule {
  const { type, problem } = oneOf(...words)
  return { type, problem: (value) => problem(value.toLowerCase()) }
}

/** Accepts a comma-separated list of these words. The list may be empty, and duplicates are ignored. */
export function listOf(...words: readonly string[]): ValueRule {
  return {
    type: 'list',
    problem: (value) =>
      parseList(value).every((part) => words.includes(part)) ? null : `must be a list of ${words.join(', ')}`,
  }
}

/** Like `listOf`, but rejects an empty list. */
export function nonEmptyListOf(...words: readonly string[]): ValueRule {
  const { type, problem } = listOf(...words)
  return {
    type,
    problem: (value) =>
      parseList(value).length === 0 ? `must have at least one of ${words.join(', ')}` : problem(value),
  }
}

export function parseBoolean(value: string): boolean {
  return value.trim().toLowerCase() === 'true'
}

/**
 * Parses an integer, or returns NaN for any other text. Values outside JavaScript's safe integer range become
 * `LONG_MAX` or `LONG_MIN`, which mean "no limit".
 */
export function parseInteger(value: string): number {
  const trimmed = value.trim()
  if (!/^[+-]?\d+$/.test(trimmed)) return Number.NaN
  const exact = Number(trimmed)
  if (Number.isSafeInteger(exact)) return exact
  return exact > 0 ? LONG_MAX : LONG_MIN
}

/** Splits a list at commas, and removes spaces, empty parts and duplicates. */
export function parseList(value: string): readonly string[] {
  const parts = value.split(',').map((part) => part.trim())
  return [...new Set(parts)].filter((part) => part !== '')
}

/** Formats a valid value as Kafka displays it, without insignificant whitespace. */
export function writtenValue({ type }: Pick<ValueRule, 'type'>, value: string): string {
  if (type === 'list') return parseList(value).join(',')
  return type === 'boolean' ? value.trim().toLowerCase() : value.trim()
}

function integer(type: ConfigType, bounds: Required<Range>, range: Range): ValueRule {
  const { min, max } = { ...bounds, ...range }
  const between = `from ${bound(min)} to ${bound(max)}`
  const usual = range.max !== undefined ? ` ${between}` : range.min !== undefined ? ` of at least ${min}` : ''
  return {
    type,
    problem(value) {
      const trimmed = value.trim()
      if (!/^[+-]?\d{1,40}$/.test(trimmed)) return `must be an integer${usual}`
      const exact = BigInt(trimmed.replace(/^\+/, ''))
      // Subtract one from `LONG_MAX`, because Java's Long.MAX_VALUE rounds up when stored as a double.
      if (exact > (max === LONG_MAX ? BigInt(max) - 1n : BigInt(max))) return `must be an integer ${between}`
      if (exact < BigInt(min)) return `must be an integer${range.min === undefined ? ` ${between}` : usual}`
      return null
    },
  }
}

function bound(value: number): string {
  return value === LONG_MAX ? '9223372036854775807' : value === LONG_MIN ? '-9223372036854775808' : String(value)
}

function decimalProblem(value: string, { min, max }: Range): string | null {
  const number = Number(value)
  const isNumber = value.trim() !== '' && Number.isFinite(number)
  if (isNumber && number >= (min ?? -Infinity) && number <= (max ?? Infinity)) return null
  if (max !== undefined) return `must be a number from ${min} to ${max}`
  return min === undefined ? 'must be a number' : `must be a number of at least ${min}`
}

/** Formats words as "a, b or c". */
function formatChoices(words: readonly string[]): string {
  return words.length < 2 ? words.join() : `${words.slice(0, -1).join(', ')} or ${words.at(-1)}`
}
