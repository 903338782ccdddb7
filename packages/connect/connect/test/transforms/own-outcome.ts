// Runs a case of the comparison with Java, in test-e2e/src/compat/transforms, through Millrace's transforms.
import { DataError } from '../../src/converters/data-error.ts'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import { type Data, isNull } from '../../src/record.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { classNames, PREDICATES, TRANSFORMATIONS, transformChain, transformed } from '../../src/transforms/chain.ts'
import type { ConnectRecord } from '../../src/transforms/transformation.ts'

/** A record whose key, value and headers are in the format of `JsonConverter`. */
export interface JsonRecord {
  readonly topic: string
  readonly partition: number | null
  readonly timestamp: number | null
  readonly offset?: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [string, string | null])[]
}

export interface Case {
  readonly seed: number
  /** The full name of the Java class. */
  readonly type: string
  readonly settings: Readonly<Record<string, string>>
  readonly record: JsonRecord
}

export const CLASSES: readonly string[] = [...TRANSFORMATIONS, ...PREDICATES].flatMap(classNames)

export interface Outcome {
  /** The result, or null if a transform dropped the record or a predicate selected it. */
  readonly record?: JsonRecord | null
  /** Why the settings or the record were refused. */
  readonly error?: string
  /** An error that the worker would not recognize as a fault of the record. */
  readonly crash?: string
}

/** Java replaces nulls by default. */
const JAVA_DEFAULTS = { 'replace.null.with.default': 'true' }

export function ownOutcome({ type, settings, record }: Case): Outcome {
  const kind = type.includes('.predicates.') ? 'predicates' : 'transforms'
  const { transforms, problems } = transformChain({
    ...(kind === 'predicates' && { transforms: 'f', 'transforms.f.type': 'Filter', 'transforms.f.predicate': 'x' }),
    [kind]: 'x',
    ...Object.fromEntries(
      Object.entries({ type, ...JAVA_DEFAULTS, ...settings }).map(([key, value]) => [`${kind}.x.${key}`, value]),
    ),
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
