// Runs cases through Millrace's transforms and through the Java classes that they replace.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { DataError } from '../../../../packages/connect/connect/src/converters/data-error.ts'
import { JSON_CONFIG, JsonConverter } from '../../../../packages/connect/connect/src/converters/json-converter.ts'
import { type Data, isNull } from '../../../../packages/connect/connect/src/record.ts'
import { validConfig } from '../../../../packages/connect/connect/src/settings/config-values.ts'
import {
  classNames,
  PREDICATES,
  TRANSFORMATIONS,
  transformChain,
  transformed,
} from '../../../../packages/connect/connect/src/transforms/chain.ts'
import type { ConnectRecord } from '../../../../packages/connect/connect/src/transforms/transformation.ts'
import { javaLibraries } from '../debezium/java-libraries.ts'
import type { Case, JsonRecord } from './cases.ts'

export const CLASSES: readonly string[] = [...TRANSFORMATIONS, ...PREDICATES].flatMap(classNames)

export interface Outcome {
  /** The result, or null if a transform dropped the record or a predicate selected it. */
  readonly record?: JsonRecord | null
  /** Why the settings or the record were refused. */
  readonly error?: string
  /** An error that the worker would not recognize as a fault of the record. */
  readonly crash?: string
}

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

export function ownOutcome({ type, settings, record }: Case): Outcome {
  const kind = type.includes('.predicates.') ? 'predicates' : 'transforms'
  const { transforms, problems } = transformChain({
    ...(kind === 'predicates' && { transforms: 'f', 'transforms.f.type': 'Filter', 'transforms.f.predicate': 'x' }),
    [kind]: 'x',
    ...Object.fromEntries(Object.entries({ type, ...settings }).map(([key, value]) => [`${kind}.x.${key}`, value])),
  })
  if (problems.length > 0) return { error: problems.map(({ message }) => message).join() }
  const input = decode(record)
  try {
    const result = transformed(transforms, input)
    return { record: result && encode(result) }
  } catch (error) {
    return error instanceof DataError ? { error: error.message } : { crash: String(error) }
  }
}

// The converter keeps nulls, or it would hide which transform replaces them with defaults.
const converter = new JsonConverter(validConfig(JSON_CONFIG, { 'replace.null.with.default': 'false' }))
const read = (text: string | null): Data => converter.decode('t', text === null ? null : Buffer.from(text))
const write = (data: Data): string | null => (isNull(data) ? null : (converter.encode('t', data) as string))

function decode({ partition, timestamp, key, value, headers, ...rest }: JsonRecord): ConnectRecord {
  return {
    ...rest,
    ...(partition !== null && { partition }),
    ...(timestamp !== null && { timestamp }),
    key: read(key),
    value: read(value),
    headers: headers.map(([name, text]) => ({ key: name, ...read(text) })),
  }
}

function encode({ topic, partition, timestamp, key, value, headers }: ConnectRecord): JsonRecord {
  return {
    topic,
    partition: partition ?? null,
    timestamp: timestamp ?? null,
    key: write(key),
    value: write(value),
    headers: headers.map((header) => [header.key, write(header)]),
  }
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
