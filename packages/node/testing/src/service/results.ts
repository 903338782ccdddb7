// Defines the results of a run, and normalizes them for comparison. This file has no side effects.
import { errorMessage, isJsonObject } from '@millrace/base'
import { invalid } from './options.ts'

/** An output record or an effect. */
export interface Result {
  /** The topic, or null for an effect. */
  readonly topic: string | null
  /**
   * The result's fields as JSON values. A record has `key`, `value` and `headers`. A side effect has the single field
   * `effect`.
   */
  readonly fields: Readonly<Record<string, unknown>>
}

/** A result without its ignored parts. Results of the same topic are compared by their text. */
export interface Normalized {
  readonly topic: string | null
  /** The key as JSON, or null if there is none. */
  readonly key: string | null
  readonly text: string
}

/**
 * Returns a function that normalizes a result by sorting its fields and removing the parts that match an `ignore` rule.
 * Throws if a rule is an invalid regular expression.
 */
export function normalizer(ignore: readonly string[]): (result: Result) => Normalized {
  const { patterns = [], paths = [] } = Object.groupBy(ignore, (rule) => (/^\/.+\/$/.test(rule) ? 'patterns' : 'paths'))
  const expressions = patterns.map(compile)
  const strip = (value: unknown, path: string): unknown => {
    if (typeof value === 'string') return expressions.reduce((text, pattern) => text.replaceAll(pattern, '*'), value)
    if (Array.isArray(value)) return value.map((item) => strip(item, path))
    if (!isJsonObject(value)) return value
    const kept = Object.keys(value).filter((name) => !paths.some((rule) => `${path}.${name}`.endsWith(`.${rule}`)))
    return Object.fromEntries(kept.sort().map((name) => [name, strip(value[name], `${path}.${name}`)]))
  }
  return ({ topic, fields }) => {
    const { key = null, effect = null, value = effect, headers = {} } = strip(fields, '') as Result['fields']
    const keyText = key === null ? null : JSON.stringify(key)
    const headerText = JSON.stringify(headers)
    const text = `${keyText === null ? '' : `key ${keyText} `}${JSON.stringify(value)}${headerText === '{}' ? '' : ` headers ${headerText}`}`
    return { topic, key: keyText, text }
  }
}

function compile(rule: string): RegExp {
  try {
    return new RegExp(rule.slice(1, -1), 'g')
  } catch (error) {
    throw invalid(`--ignore ${rule}: ${errorMessage(error)}`, 'Use a field name, or a JavaScript regular expression.')
  }
}

/**
 * Collects the values that each field has across all results. Returns them sorted, keyed by the field's path. The
 * elements of an array count as values of the array's own path.
 */
export function valuesByPath(results: readonly Result[]): ReadonlyMap<string, string> {
  const leaves = (value: unknown, path: string): (readonly [string, string])[] => {
    if (Array.isArray(value)) return value.flatMap((item) => leaves(item, path))
    if (!isJsonObject(value)) return [[path.slice(1), JSON.stringify(value)]]
    return Object.entries(value).flatMap(([name, field]) => leaves(field, `${path}.${name}`))
  }
  const grouped = Map.groupBy(
    results.flatMap(({ fields }) => leaves(fields, '')),
    ([path]) => path,
  )
  return new Map(
    [...grouped].map(([path, all]) => [
      path,
      all
        .map(([, text]) => text)
        .sort()
        .join(),
    ]),
  )
}
