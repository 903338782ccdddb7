import { expect, it } from 'vitest'
import { decodeValue, encodeValue } from '../../src/converters/json-values.ts'
import { parseExactly } from '../../src/converters/long-numbers.ts'
import { type Data, isTombstone } from '../../src/record.ts'
import { type Schema, STRING } from '../../src/schema.ts'
import { TRANSFORMATIONS, transformChain, transformed } from '../../src/transforms/chain.ts'
import type { ConnectRecord, Fields } from '../../src/transforms/transformation.ts'
import { comparable, NOT_NULL, RandomData, sample, seeds } from './random-data.ts'

interface Case {
  readonly settings?: Readonly<Record<string, string>>
  readonly input?: (row: Data) => Data
  /** The expected value after the transformation. By default, it is unchanged. */
  readonly value?: (row: Fields, schema: Schema) => unknown
  /** What happens to a tombstone. By default, it passes through. */
  readonly tombstone?: 'dropped' | 'rejected' | 'value'
}

function struct(name: string, parts: Readonly<Record<string, Data>>): Data {
  const entries = Object.entries(parts)
  return {
    schema: {
      type: 'struct',
      name,
      fields: entries.map(([field, { schema }]) => ({ name: field, schema: schema as Schema })),
    },
    value: Object.fromEntries(entries.map(([field, { value }]) => [field, value])),
  }
}

const text = (value: string): Data => ({ schema: STRING, value })
const event = (after: Data): Data => struct('shop.Envelope', { after, op: text('c') })

function leaves(schema: Schema, value: unknown, path: readonly string[] = []): (readonly [string, unknown])[] {
  if (schema.fields === undefined) return [[path.join('/'), value ?? schema.default ?? null]]
  // The fields of a null struct are null, whatever their defaults are.
  const isAbsent = value === null || value === undefined
  return schema.fields.flatMap((field) =>
    leaves(isAbsent ? { ...field.schema, default: null } : field.schema, (value as Fields | null)?.[field.name], [
      ...path,
      field.name,
    ]),
  )
}

const CASES: Readonly<Record<string, Case>> = {
  Cast: { settings: { spec: 'count:int64,ms:string' }, value: (row) => ({ ...row, ms: String(row['ms']) }) },
  DropHeaders: { settings: { headers: 'other' } },
  ExtractField: { settings: { field: 'any' }, value: (row) => row['any'] },
  Filter: { settings: { predicate: 'deleted' }, tombstone: 'dropped' },
  Flatten: { settings: { delimiter: '/' }, value: (row, schema) => Object.fromEntries(leaves(schema, row)) },
  HeaderFrom: {
    settings: { fields: 'plain', headers: 'moved', operation: 'move' },
    value: ({ any, count, ms }) => ({ any, count, ms }),
    tombstone: 'rejected',
  },
  HoistField: { settings: { field: 'row' }, value: (row) => ({ row }), tombstone: 'value' },
  InsertField: { settings: { 'topic.field': 'topic' }, value: (row) => ({ ...row, topic: 'orders' }) },
  InsertHeader: { settings: { header: 'added', 'value.literal': 'x' } },
  MaskField: { settings: { fields: 'ms' }, value: (row) => ({ ...row, ms: 0 }) },
  RegexRouter: { settings: { regex: '(.*)', replacement: 'new-$1' } },
  ReplaceField: {
    settings: { renames: 'any:plain,plain:any' },
    value: (row) => ({ ...row, any: row['plain'], plain: row['any'] }),
  },
  SetSchemaMetadata: { settings: { 'schema.name': 'Row' } },
  TimestampConverter: {
    settings: { field: 'ms', 'target.type': 'string', format: "yyyy-MM-dd'T'HH:mm:ss.SSS'Z'" },
    value: (row) => ({ ...row, ms: new Date(row['ms'] as number).toISOString() }),
  },
  TimestampRouter: {},
  ValueToKey: { settings: { fields: 'plain,count' }, tombstone: 'rejected' },
  ExtractNewRecordState: { input: event, tombstone: 'dropped' },
  EventRouter: {
    input: (payload) =>
      event(struct('Outbox', { id: text('1'), aggregatetype: text('order'), aggregateid: text('2'), payload })),
    tombstone: 'dropped',
  },
}

function apply(type: string, settings: Case['settings'], record: ConnectRecord): ConnectRecord | null {
  const own = Object.entries({ type, 'replace.null.with.default': 'false', ...settings })
  const { transforms, problems } = transformChain({
    transforms: 'x',
    ...Object.fromEntries(own.map(([key, value]) => [`transforms.x.${key}`, value])),
    predicates: 'deleted',
    'predicates.deleted.type': 'RecordIsTombstone',
  })
  expect(problems).toEqual([])
  return transformed(transforms, record)
}

function randomRecord(seed: number): ConnectRecord {
  const random = new RandomData(seed)
  const value = struct('Order', {
    any: sample(random.struct()),
    plain: sample(random.primitive()),
    count: { schema: { type: 'int32', optional: true, default: 7 }, value: random.pick([null, 0, -1]) },
    ms: { schema: { type: 'int64' }, value: random.draw(-(2 ** 30), 2 ** 30) * 1001 },
  })
  const headers = random.list(() => ({ key: 'h', ...sample(random.primitive()), raw: random.bytes() }))
  return { topic: 'orders', timestamp: 0, key: sample(random.primitive()), value, headers }
}

/** Round-trips a value through JSON, which throws or loses data if the value does not fit its schema. */
function throughJson({ schema, value }: Data): Data {
  const options = { numericDecimals: true, nullIsDefault: false }
  return { schema, value: decodeValue(schema, parseExactly(encodeValue(schema, value, options)), options) }
}

const ALL = TRANSFORMATIONS.map(
  ({ name, hasParts }) => [hasParts ? `${name}$Value` : name, CASES[name] as Case] as const,
)

it.each(ALL)(
  '%s changes only what it is asked to, and its result fits its schema',
  (type, { settings, input, value }) => {
    for (const seed of seeds(10)) {
      const record = randomRecord(seed)
      const result = apply(type, settings, { ...record, value: input?.(record.value) ?? record.value }) as ConnectRecord
      const { key, value: row, headers } = randomRecord(seed)
      expect(result.value.value, `seed ${seed}`).toEqual(
        value?.(row.value as Fields, row.schema as Schema) ?? row.value,
      )
      expect(result.headers.slice(0, headers.length), `seed ${seed}`).toEqual(headers)
      expect(result.key, `seed ${seed}`).toEqual(type === 'ValueToKey' || type === 'EventRouter' ? NOT_NULL : key)
      for (const part of [result.key, result.value])
        expect(comparable(throughJson(part)), `seed ${seed}`).toEqual(comparable(part))
    }
  },
)

it.each(ALL)('%s treats every form of a tombstone alike', (type, { settings, tombstone = 'tombstone' }) => {
  const record = randomRecord(1)
  const outcome = (value: Data): string => {
    try {
      const result = apply(type, settings, { ...record, value })
      return result === null ? 'dropped' : isTombstone(result) ? 'tombstone' : 'value'
    } catch (error) {
      return (error as Error).name === 'DataError' ? 'rejected' : String(error)
    }
  }
  for (const schema of [null, record.value.schema])
    for (const value of [null, undefined]) expect(outcome({ schema, value })).toBe(tombstone)
})

it.each([
  ['Flatten$Value', {}],
  ['ReplaceField$Value', { renames: 'a.b:a' }],
  ['InsertField$Value', { 'topic.field': 'a' }],
])('%s does not replace a field with another of the same name', (type, settings) => {
  const value = struct('Row', { a: struct('A', { b: text('1') }), 'a.b': text('2') })
  expect(() => apply(type, settings, { ...randomRecord(1), value })).toThrow('two fields would have the name')
})

it.each([
  ['Flatten$Value', {}],
  ['ReplaceField$Value', { renames: 'a.b:a' }],
])('%s rejects colliding names without a schema, too', (type, settings) => {
  const value = { schema: null, value: { a: { b: '1' }, 'a.b': '2' } }
  expect(() => apply(type, settings, { ...randomRecord(1), value })).toThrow('two fields would have the name')
})
