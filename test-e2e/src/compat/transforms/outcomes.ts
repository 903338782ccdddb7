// Runs cases through the Java classes, and compares their outcomes with Millrace's.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { Case, JsonRecord, Outcome } from '../../../../packages/connect/connect/test/transforms/own-outcome.ts'
import { javaLibraries } from '../debezium/java-libraries.ts'

/** Runs all cases in one JVM. */
export async function javaOutcomes(cases: readonly Case[]): Promise<readonly Outcome[]> {
  const { plugins } = await javaLibraries()
  const args = ['-XX:TieredStopAtLevel=1', '-XX:+UseSerialGC', '-cp', join(plugins, 'debezium/*')]
  const running = promisify(execFile)('java', [...args, join(import.meta.dirname, 'Transforms.java')], {
    maxBuffer: 2 ** 29,
  })
  // If Java exits early, its own error says more than the broken pipe.
  running.child.stdin?.on('error', () => undefined).end(cases.map((testCase) => JSON.stringify(testCase)).join('\n'))
  return (await running).stdout
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as Outcome)
}

/** One place in which two outcomes differ. */
export interface Difference {
  /** A path such as `value.payload.a`, or `outcome` if only one side has a record. */
  readonly path: string
  readonly own: unknown
  readonly java: unknown
}

/** Compares two outcomes. Two refusals are equal, whatever their messages say. */
export function differences(own: Outcome, java: Outcome): readonly Difference[] {
  if (own.record && java.record) return compare(parseRecord(own.record), parseRecord(java.record), [])
  if (own.crash === undefined && own.record === java.record) return []
  return [{ path: 'outcome', own: summary(own), java: summary(java) }]
}

function summary({ record, error, crash }: Outcome): string {
  if (record !== undefined) return record === null ? 'dropped' : 'kept'
  return crash === undefined ? `refused: ${error}` : `crashed: ${crash}`
}

function parseRecord({ key, value, headers, ...rest }: JsonRecord): object {
  return {
    ...rest,
    key: parse(key),
    value: parse(value),
    headers: byName(headers.map(([name, text]) => [name, parse(text)])),
  }
}

/** Parses a key or value without rounding long integers. */
function parse(text: string | null): unknown {
  return JSON.parse(text ?? 'null', (key, value: unknown, context?: { readonly source?: string }) => {
    if (key === 'fields') return byName((value as { field: string }[]).map((schema) => [schema.field, schema]))
    return /^-?\d+$/.test(context?.source ?? '') && !Number.isSafeInteger(value) ? `${context?.source}n` : value
  })
}

/** Separates the order of fields or headers from their content, so that one that has moved is one difference. */
function byName(entries: readonly (readonly [string, unknown])[]): object {
  const groups = Array.from(
    Map.groupBy(entries, ([name]) => name),
    ([name, all]) => [name, all.map(([, value]) => value)] as const,
  )
  return { order: entries.map(([name]) => name).join(), ...Object.fromEntries(groups) }
}

function compare(own: unknown, java: unknown, path: readonly string[]): readonly Difference[] {
  if (own === java) return []
  if (!(own instanceof Object && java instanceof Object) || Array.isArray(own) !== Array.isArray(java))
    return [{ path: path.join('.'), own, java }]
  const [ours, theirs] = [new Map(Object.entries(own)), new Map(Object.entries(java))]
  const keys = new Set([...ours.keys(), ...theirs.keys()])
  return [...keys].flatMap((key) => compare(ours.get(key), theirs.get(key), [...path, key]))
}
