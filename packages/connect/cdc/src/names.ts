import { missingNames } from '@millrace/connect'
import type { EventConfig } from './config.ts'

/** Whether one of the regular expressions matches the entire text, ignoring case, as in Debezium. */
export type Pattern = (name: string) => boolean

/** Parses a list of regular expressions. A comma within one is escaped as `\,`. Throws if one is invalid. */
export function compilePattern(list: string | readonly string[]): Pattern {
  const expressions = parseRegexList(list)
  return (name) => expressions.some((regex) => regex.test(name))
}

/** The index of the first regular expression in a list that matches a name; -1 if none does. */
export function compileMatchIndex(list: readonly string[]): (name: string) => number {
  const expressions = parseRegexList(list)
  return (name) => expressions.findIndex((regex) => regex.test(name))
}

/** Returns a status message that lists the setting's regular expressions that match no name, or an empty string. */
export function unmatchedEntries(key: string, list: readonly string[], names: readonly string[]): string {
  if (list.length === 0) return ''
  const missing = splitList(list).filter((entry) => {
    const expression = parseRegex(entry)
    return !names.some((name) => expression.test(name))
  })
  return missingNames(key, missing, names)
}

function parseRegexList(list: string | readonly string[]): readonly RegExp[] {
  return splitList(list).map(parseRegex)
}

function splitList(list: string | readonly string[]): readonly string[] {
  const text = typeof list === 'string' ? list : list.join()
  return text
    .split(/(?<!\\),/)
    .map((entry) => entry.trim().replaceAll('\\,', ','))
    .filter((entry) => entry !== '')
}

function parseRegex(text: string): RegExp {
  try {
    return new RegExp(`^(?:${text.replace(/^\(\?i\)/, '')})$`, 'i')
  } catch (error) {
    throw new Error(`"${text}" is not a regular expression: ${(error as Error).message}`, { cause: error })
  }
}

/** Splits a name such as `public.orders` into its schema and its table. */
export function splitName(name: string): readonly [string, string] {
  const dot = name.indexOf('.')
  return [name.slice(0, dot), name.slice(dot + 1)]
}

/** Returns the qualified name of a column's table. */
export function tableOf(column: string): string {
  return column.slice(0, column.lastIndexOf('.'))
}

/** A filter made of an optional include list and an exclude list. */
export function createFilter(included: readonly string[], excluded: readonly string[]): Pattern {
  if (included.length > 0) return compilePattern(included)
  const isExcluded = compilePattern(excluded)
  return (name) => !isExcluded(name)
}

export const MAX_TOPIC_LENGTH = 249

/** Converts a name to a valid Kafka topic name, replacing illegal characters with `_`. */
export function topicName(name: string): string {
  return name.replaceAll(/[^\w.-]/g, '_').slice(0, MAX_TOPIC_LENGTH)
}

type Adjustment = EventConfig['schema.name.adjustment.mode']

/** Replaces the characters that Avro does not allow in a schema name, as Debezium does. */
export function adjustSchemaName(name: string, mode: Adjustment): string {
  return adjustName(name, mode, '.')
}

/** Replaces the characters that Avro does not allow in a field name, as Debezium does. */
export function adjustFieldName(name: string, mode: Adjustment): string {
  return adjustName(name, mode, '')
}

function adjustName(name: string, mode: Adjustment, allowed: '.' | ''): string {
  if (mode === 'none') return name
  if (mode === 'avro') return name.replace(/^(?=\d)/, '_').replaceAll(allowed === '.' ? /[^\w.]/g : /\W/g, '_')
  const invalid = allowed === '.' ? /^\d|[^A-Za-z\d.]/g : /^\d|[^A-Za-z\d]/g
  return name.replaceAll(invalid, (char) => {
    const code = char.charCodeAt(0).toString(16)
    return `_u${code.length <= 2 ? '00' : ''}${code}`
  })
}
