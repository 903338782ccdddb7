import { describe, expect, it } from 'vitest'
import { JSON_CONFIG, JsonConverter } from '../../src/converters/json-converter.ts'
import type { Data } from '../../src/record.ts'
import { DECIMAL } from '../../src/schema.ts'
import { validConfig } from '../../src/settings/config-values.ts'
import { transformChain, transformed } from '../../src/transforms/chain.ts'
import { datePattern } from '../../src/transforms/java-dates.ts'
import type { ConnectRecord } from '../../src/transforms/transformation.ts'
import { GOLDEN, type GoldenRecord, type TransformCase } from '../golden.ts'

/** The recorded results are those of Kafka, which replaces nulls by default. */
const KAFKA_DEFAULTS = { 'replace.null.with.default': 'true' }
const json = new JsonConverter(validConfig(JSON_CONFIG, KAFKA_DEFAULTS))

function read(envelope: unknown): Data {
  return json.decode('t', envelope === null || envelope === undefined ? null : Buffer.from(JSON.stringify(envelope)))
}

function write(data: Data): unknown {
  const text = json.encode('t', data) as string | null
  return text === null ? null : (JSON.parse(text) as unknown)
}

function recordOf({ topic = 't', key, value, headers = [], sink }: GoldenRecord): ConnectRecord {
  const named = headers.map((header) => ({ key: header.key, ...read(header.value) }))
  return {
    topic,
    partition: 2,
    timestamp: 1_700_000_000_123,
    key: read(key),
    value: read(value),
    headers: named,
    ...(sink === true && { offset: 7 }),
  }
}

/**
 * Runs a test case's transformation on its record. If the case tests a predicate, the predicate is attached to a
 * `Filter`, so the record is dropped if it matches.
 */
function run({ type, config, record }: TransformCase): GoldenRecord | null {
  const kind = type.includes('.predicates.') ? 'predicates' : 'transforms'
  // The recorded version of Debezium drops deletes by default.
  const isSet = Object.keys(config).some((key) => /^(delete|drop\.tombstones)/.test(key))
  const deletes = isSet ? {} : { 'delete.tombstone.handling.mode': 'drop' }
  const own = Object.entries({ ...KAFKA_DEFAULTS, ...deletes, ...config }).map(([key, value]) => [
    `${kind}.x.${key}`,
    value,
  ])
  const filter =
    kind === 'predicates' ? { transforms: 'f', 'transforms.f.type': 'Filter', 'transforms.f.predicate': 'x' } : {}
  const { transforms, problems } = transformChain({
    [kind]: 'x',
    [`${kind}.x.type`]: type,
    ...filter,
    ...Object.fromEntries(own),
  })
  if (problems.length > 0) throw new Error(problems.map(({ message }) => message).join())
  const result = transformed(transforms, recordOf(record))
  if (result === null) return null
  const { topic, partition, timestamp, key, value, headers } = result
  const named = headers.map((header) => ({ key: header.key, value: write(header) }))
  return {
    topic,
    partition: partition ?? null,
    timestamp: timestamp ?? null,
    key: write(key),
    value: write(value),
    headers: named,
  }
}

const named = GOLDEN.transforms.map((testCase, at) => ({
  ...testCase,
  title: `${testCase.type.split('.').at(-1)} ${JSON.stringify(testCase.config)} (${at})`,
}))

/** Whether a case hits a bug in Kafka Connect 4.3, which looks up field defaults in a schema without fields. */
const isFault = ({ type, error }: TransformCase): boolean =>
  type.includes('SetSchemaMetadata') && error === 'Cannot list fields on non-struct type'

/** Returns a case's outcome: a failure, the predicate's result, or the transformed record. */
function outcome(testCase: TransformCase): object {
  try {
    const result = run(testCase)
    return testCase.test === undefined ? { result } : { test: result === null }
  } catch {
    return { failed: true }
  }
}

describe('transformations do what those of Kafka Connect and Debezium do', () => {
  it.each(named.filter((testCase) => !isFault(testCase)))('$title', (testCase) => {
    const { error, test, result } = testCase
    const expected = test === undefined ? { result } : { test }
    expect(outcome(testCase)).toEqual(error === undefined ? expected : { failed: true })
  })
})

it('casts decimals to integers with all their digits', () => {
  const { transforms } = transformChain({
    transforms: 'x',
    'transforms.x.type': 'Cast$Value',
    'transforms.x.spec': 'int64',
  })
  const schema = { type: 'bytes', name: DECIMAL, version: 1, parameters: { scale: '2' } } as const
  const record = { topic: 't', key: read(null), value: { schema, value: '-1234567890123456789.75' }, headers: [] }
  expect(transformed(transforms, record)?.value.value).toBe(-1_234_567_890_123_456_789n)
})

it.each([
  [{ type: 'int32', name: 'io.debezium.time.Date' }, 19_860],
  [{ type: 'int64', name: 'io.debezium.time.MicroTimestamp' }, 19_860 * 86_400_000_000],
  [{ type: 'int64', name: 'io.debezium.time.NanoTimestamp' }, 19_860n * 86_400_000_000_000n],
] as const)('converts a time of Debezium by its own unit: %j', (schema, value) => {
  const { transforms } = transformChain({
    transforms: 'x',
    'transforms.x.type': 'TimestampConverter$Value',
    'transforms.x.target.type': 'string',
    'transforms.x.format': 'yyyy-MM-dd',
  })
  const record = { topic: 't', key: read(null), value: { schema, value }, headers: [] }
  expect(transformed(transforms, record)?.value.value).toBe('2024-05-17')
})

it('keeps all fields of the objects in a list when an outbox payload is expanded', () => {
  const isExpanded = ({ config }: TransformCase): boolean => config['table.expand.json.payload'] === 'true'
  const one = GOLDEN.transforms.find(isExpanded) as TransformCase
  const { payload, schema } = one.record.value as { payload: { after: object }; schema: object }
  const list = '{"list":[{"a":1,"c":[]},{"b":null,"c":[2]},{"b":"x"}]}'
  const value = { schema, payload: { ...payload, after: { ...payload.after, payload: list } } }
  expect(run({ ...one, record: { key: null, value } })?.value).toMatchObject({
    payload: {
      list: [
        { a: 1, b: null, c: [] },
        { a: null, b: null, c: [2] },
        { a: null, b: 'x', c: null },
      ],
    },
  })
})

it('reads a year with four letters as it is written', () => {
  for (const day of ['0099-01-02', '2099-01-02']) expect(datePattern('yyyy-MM-dd').parse(day)).toBe(Date.parse(day))
})
