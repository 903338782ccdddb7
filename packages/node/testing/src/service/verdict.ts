// Judges a run by comparing it with the same service's fault-free run. This file has no side effects.
import { pluralize } from '@millrace/base'
import type { ServiceDifference, ServiceReport, ServiceRunResult } from './report.ts'
import { type Normalized, normalizer, type Result, valuesByPath } from './results.ts'

export interface Expectation {
  readonly results: readonly Result[]
  readonly guarantee: ServiceReport['guarantee']
  readonly ignore: readonly string[]
  /** The topics in which the records of a key must keep their order. */
  readonly orderedTopics: readonly string[]
}

/**
 * Returns the differences between the expected and the actual results. The number of occurrences of each result is
 * compared, so a record that also repeats in the fault-free run is not reported as a duplicate.
 */
export function compare(expectation: Expectation, results: readonly Result[]): readonly ServiceDifference[] {
  const normalize = normalizer(expectation.ignore)
  const [before, after] = [expectation.results.map(normalize), results.map(normalize)]
  const [expected, actual] = [Map.groupBy(before, identity), Map.groupBy(after, identity)]
  const count = (result: Normalized): Omit<ServiceDifference, 'kind'> => ({
    topic: result.topic,
    record: result.text,
    expected: expected.get(identity(result))?.length ?? 0,
    actual: actual.get(identity(result))?.length ?? 0,
  })
  const differences: ServiceDifference[] = []
  const incompleteKeys = new Set<string>()
  for (const result of new Map([...before, ...after].map((each) => [identity(each), each])).values()) {
    const counts = count(result)
    const mayRepeat = result.topic !== null && expectation.guarantee === 'at-least-once'
    if (counts.actual < counts.expected) {
      differences.push({ kind: 'lost', ...counts })
      incompleteKeys.add(topicKey(result))
    } else if (counts.expected === 0) differences.push({ kind: 'unexpected', ...counts })
    else if (counts.actual > counts.expected && !mayRepeat) differences.push({ kind: 'doubled', ...counts })
  }
  const ordered = before.filter(({ topic, key }) => key !== null && expectation.orderedTopics.includes(topic ?? ''))
  const sequences = Map.groupBy(after, topicKey)
  for (const [key, sequence] of Map.groupBy(ordered, topicKey)) {
    // Redelivery repeats earlier records, so require only that the expected records form a subsequence of the output.
    const matched = (sequences.get(key) ?? []).reduce((at, { text }) => (text === sequence[at]?.text ? at + 1 : at), 0)
    const early = sequence[matched]
    if (early !== undefined && !incompleteKeys.has(key)) differences.push({ kind: 'reordered', ...count(early) })
  }
  return differences
}

function identity({ topic, text }: Normalized): string {
  return `${topic ?? ''} ${text}`
}

function topicKey({ topic, key }: Normalized): string {
  return `${topic ?? ''} ${key}`
}

/** UUIDs, times, and long numbers such as Unix timestamps, inside text that is not JSON. */
const VOLATILE_TEXT = [
  String.raw`/[\da-f]{8}-[\da-f-]{27}/`,
  String.raw`/\d{4}-\d\d-\d\d[T ][\d:.]+/`,
  String.raw`/\d{10}[\d.]*/`,
]

/** Returns the extra `ignore` rules that would make two runs agree, or an empty list if none would. */
export function suggestIgnore(expectation: Expectation, results: readonly Result[]): readonly string[] {
  if (results.length !== expectation.results.length) return []
  const helps = (rules: readonly string[]): boolean =>
    compare({ ...expectation, orderedTopics: [], ignore: [...expectation.ignore, ...rules] }, results).length === 0
  const [first, second] = [valuesByPath(expectation.results), valuesByPath(results)]
  // Never suggest ignoring the whole value, or the check would only count records.
  const paths = [...new Set([...first.keys(), ...second.keys()])].filter(
    (path) => first.get(path) !== second.get(path) && path !== 'value' && path !== 'effect',
  )
  let rules = [...VOLATILE_TEXT, ...paths]
  if (!helps(rules)) return []
  for (const rule of rules) {
    const fewer = rules.filter((other) => other !== rule)
    if (helps(fewer)) rules = fewer
  }
  return rules
}

/**
 * Derives the verdict from the scenarios' outcomes. With `needsAll`, the check passes only if every scenario was able
 * to inject its fault.
 */
export function conclude(
  scenarios: readonly Pick<ServiceRunResult, 'outcome'>[],
  { needsAll }: { readonly needsAll: boolean },
): Pick<ServiceReport, 'verdict' | 'summary'> {
  const {
    passed = [],
    failed = [],
    'not exercised': skipped = [],
  } = Object.groupBy(scenarios, ({ outcome }) => outcome)
  const exercised = pluralize(passed.length + failed.length, 'scenario')
  const rest = skipped.length === 0 ? '' : `; ${skipped.length} ${skipped.length === 1 ? 'was' : 'were'} not exercised`
  if (failed.length > 0)
    return { verdict: 'failed', summary: `The service failed ${failed.length} of ${exercised}${rest}.` }
  if (passed.length === 0 || (needsAll && skipped.length > 0))
    return { verdict: 'inconclusive', summary: `The check is inconclusive: ${exercised} passed${rest}.` }
  return { verdict: 'passed', summary: `The service passed ${exercised}${rest}.` }
}
