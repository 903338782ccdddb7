import { isIntegerText, parseJsonNumbers } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { parseExactly } from '../converters/long-numbers.ts'
import { decodeValue } from '../converters/json-values.ts'
import { timeOf } from '../logical-times.ts'
import { type Data, type Header, isTombstone } from '../record.ts'
import { OPTIONAL_BYTES, OPTIONAL_STRING, type Schema } from '../schema.ts'
import { javaRegex, javaReplacement } from './java-regex.ts'
import { isEnvelope } from './new-record-state.ts'
import { type Fields, type TransformClass } from './transformation.ts'

const column = (name: string | null, doc: string) => ({ type: 'STRING', default: name, doc }) as const

const EVENT_ROUTER = {
  'table.field.event.id': column('id', 'The column with the id of the event. It becomes the header "id".'),
  'table.field.event.key': column('aggregateid', 'The column with the key of the record.'),
  'table.field.event.payload': column('payload', 'The column with the value of the record.'),
  'table.field.event.timestamp': column(
    null,
    'The column with the timestamp of the record. Default: the time of the change.',
  ),
  'table.field.event.schema.version': column(null, 'The column with the version of the schema.'),
  'table.fields.additional.placement': {
    type: 'LIST',
    default: [],
    doc: 'Other columns, as COLUMN:PLACE or COLUMN:PLACE:NAME, where the place is header, envelope or partition.',
  },
  'table.field.additional.missing': {
    type: 'STRING',
    default: 'error',
    oneOf: ['error', 'ignore'],
    doc: 'How to handle an event that lacks one of those columns.',
  },
  'table.expand.json.payload': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Parse a payload that is JSON, so that the value has its fields.',
  },
  'table.json.payload.null.behavior': {
    type: 'STRING',
    default: 'ignore',
    oneOf: ['ignore', 'optional_bytes'],
    doc: 'What a null in such a payload becomes.',
  },
  'table.json.payload.empty.array.behavior': {
    type: 'STRING',
    default: 'ignore',
    oneOf: ['ignore', 'optional_string'],
    doc: 'Whether an empty array in such a payload is left out, or becomes an array of strings.',
  },
  'table.op.invalid.behavior': {
    type: 'STRING',
    default: 'warn',
    oneOf: ['warn', 'error', 'fatal'],
    doc: 'How to handle an update of the outbox table. "warn" and "error" skip it.',
  },
  'route.by.field': column('aggregatetype', 'The column that chooses the topic.'),
  'route.topic.regex': {
    type: 'STRING',
    default: '(?<routedByValue>.*)',
    doc: 'The regular expression that the value of route.by.field must match.',
  },
  'route.topic.replacement': {
    type: 'STRING',
    default: 'outbox.event.${routedByValue}',
    doc: 'The name of the topic.',
  },
  'route.tombstone.on.empty.payload': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write a tombstone for an event whose payload is null or an empty string.',
  },
} as const satisfies ConfigKeys

interface Placement {
  readonly column: string
  readonly target: 'header' | 'envelope' | 'partition'
  readonly name: string
}

/**
 * Debezium's outbox event router. Each row inserted into the outbox table becomes a record in the topic that the row
 * names.
 */
export const eventRouter: TransformClass<typeof EVENT_ROUTER> = {
  name: 'EventRouter',
  package: 'io.debezium.transforms.outbox',
  hasParts: false,
  config: EVENT_ROUTER,
  create(config) {
    const placements = config['table.fields.additional.placement'].map(parsePlacement)
    const hasEnvelope = placements.some(({ target }) => target === 'envelope')
    const topics = javaRegex(config['route.topic.regex'], 'route.topic.regex')
    const replacement = javaReplacement(config['route.topic.replacement'], topics)
    return (record) => {
      const { schema, value } = record.value
      if (isTombstone(record)) return null
      if (schema === null || !isEnvelope(schema)) return record
      const event = value as Fields
      if (event['op'] === 'd' || event['op'] === 't') return null
      if (event['op'] === 'u') return handleUpdate(config)
      const rowSchema = schema.fields?.find(({ name }) => name === 'after')?.schema
      const row: Data = { schema: rowSchema ?? null, value: event['after'] }
      const isUsed = (placement: Placement): boolean =>
        config['table.field.additional.missing'] === 'error' ||
        rowSchema?.fields?.some(({ name }) => name === placement.column) === true
      const at = (target: Placement['target']): readonly Placement[] =>
        placements.filter((placement) => placement.target === target && isUsed(placement))
      const headers = at('header').map((placement): Header => ({
        key: placement.name,
        ...readColumn(row, placement.column),
      }))
      const route = String(readColumn(row, config['route.by.field'] ?? '').value)
      const timestamp = config['table.field.event.timestamp']
      const [partition] = at('partition')
      return {
        ...record,
        topic: route.replace(topics, replacement),
        // The record's original partition does not apply to the new topic.
        partition:
          partition === undefined ? undefined : eventPartition(readColumn(row, partition.column), partition.column),
        key: readColumn(row, config['table.field.event.key'] ?? ''),
        value: buildValue(config, row, { added: hasEnvelope ? at('envelope') : null, route }),
        headers: [
          ...record.headers,
          { key: 'id', ...readColumn(row, config['table.field.event.id'] ?? '') },
          ...headers,
        ],
        timestamp: (timestamp === null ? null : eventTimestamp(readColumn(row, timestamp))) ?? Number(event['ts_ms']),
      }
    }
  },
}

function eventTimestamp({ schema, value }: Data): number | null {
  if (value === null) return null
  const ms = schema?.type === 'int64' ? timeOf(schema, value) : null
  if (ms !== null) return ms
  if (schema?.name === 'io.debezium.time.ZonedTimestamp') return Date.parse(value as string)
  throw new DataError(`The timestamp column of the outbox has the type ${schema?.type}, which is not a time`)
}

function eventPartition({ schema, value }: Data, name: string): number | undefined {
  if (schema?.type !== 'int32') throw new DataError(`Field '${name}' is not of type INT32`)
  return value === null ? undefined : Number(value)
}

type Config = ConfigOf<typeof EVENT_ROUTER>

function handleUpdate(config: Config): null {
  if (config['table.op.invalid.behavior'] !== 'fatal') return null
  throw new DataError('A row of the outbox table was updated, but events may only be inserted')
}

function parsePlacement(entry: string): Placement {
  const [name = '', target = '', alias] = entry.split(':').map((part) => part.trim())
  if (target !== 'header' && target !== 'envelope' && target !== 'partition')
    throw new Error(
      `table.fields.additional.placement: "${entry}" must be COLUMN:PLACE, where the place is header, envelope or partition.`,
    )
  return { column: name, target, name: alias ?? name }
}

function readColumn({ schema, value }: Data, name: string): Data {
  const own = schema?.fields?.find((field) => field.name === name)?.schema
  if (own === undefined) throw new DataError(`The outbox event has no column ${name}`)
  return { schema: own, value: (value as Fields)[name] ?? null }
}

function buildValue(
  config: Config,
  row: Data,
  { added, route }: { readonly added: readonly Placement[] | null; readonly route: string },
): Data {
  const payload = expandJsonPayload(config, readColumn(row, config['table.field.event.payload'] ?? ''))
  const isEmpty = payload.value === null || (typeof payload.value === 'string' && payload.value.trim() === '')
  if (isEmpty && config['route.tombstone.on.empty.payload']) return { schema: null, value: null }
  if (added === null) return payload
  const parts = [
    { name: 'payload', data: payload },
    ...added.map((placement) => ({ name: placement.name, data: readColumn(row, placement.column) })),
  ]
  const fields = parts.map(({ name, data }) => ({ name, schema: data.schema ?? OPTIONAL_STRING }))
  const own = row.schema?.name
  const name = own && `${own.slice(0, own.lastIndexOf('.') + 1)}${route}.Value`
  const versionColumn = config['table.field.event.schema.version']
  const version = versionColumn === null ? null : (row.value as Fields)[versionColumn]
  return {
    schema: Object.freeze({
      type: 'struct',
      fields,
      ...(typeof version === 'number' && { version }),
      ...(name !== undefined && { name }),
    }),
    value: Object.fromEntries(parts.map((part) => [part.name, part.data.value])),
  }
}

/**
 * Converts a payload string that contains a JSON object or array to structured data. The payload stays a string if no
 * Connect schema can represent the whole JSON value.
 */
function expandJsonPayload(config: Config, payload: Data): Data {
  const { value: text } = payload
  if (!config['table.expand.json.payload'] || typeof text !== 'string') return payload
  try {
    const json = parseJsonNumbers(text, 'all', exactIntegers)
    const ofNull = config['table.json.payload.null.behavior'] === 'ignore' ? null : OPTIONAL_BYTES
    const ofEmpty = config['table.json.payload.empty.array.behavior'] === 'ignore' ? null : EMPTY_ARRAY
    const schema = json instanceof Object ? inferSchema(json, { name: 'payload', ofNull, ofEmpty }) : null
    return schema === null ? payload : { schema, value: decodeValue(schema, parseExactly(text)) }
  } catch {
    return payload
  }
}

/** Keeps integers exact, and distinguishes 1 from 1.0. */
function exactIntegers(source: string, value: number): bigint | number {
  return isIntegerText(source) ? BigInt(source) : value
}

const EMPTY_ARRAY: Schema = Object.freeze({ type: 'array', values: OPTIONAL_STRING, optional: true })

interface InferenceContext {
  readonly name: string
  /** The schema to use for null fields, or null to omit them. */
  readonly ofNull: Schema | null
  /** The schema to use for empty arrays, or null to omit them. */
  readonly ofEmpty: Schema | null
}

/**
 * Infers a schema from JSON. Returns null for values without a type: null and empty lists. Throws if a list's elements
 * have mixed types, or none of them has a type.
 */
function inferSchema(json: unknown, context: InferenceContext): Schema | null {
  if (typeof json === 'string') return OPTIONAL_STRING
  if (typeof json === 'boolean') return { type: 'boolean', optional: true }
  if (typeof json === 'number') return { type: 'float64', optional: true }
  if (typeof json === 'bigint') return { type: integerType(json), optional: true }
  if (json === null || json === undefined) return context.ofNull
  const { name } = context
  if (Array.isArray(json)) {
    const values = json.map((element) => inferSchema(element, context)).reduce(commonSchema, null)
    if (values === null && json.length > 0) throw new DataError(`The list ${name} has no element with a type`)
    return values === null ? context.ofEmpty : { type: 'array', values, optional: true }
  }
  const fields = Object.entries(json).flatMap(([field, value]) => {
    const schema = inferSchema(value, { ...context, name: `${name}.${field}` })
    return schema === null ? [] : [{ name: field, schema }]
  })
  return Object.freeze({ type: 'struct', name, fields, optional: true })
}

function integerType(value: bigint): 'int32' | 'int64' {
  if (BigInt.asIntN(32, value) === value) return 'int32'
  if (BigInt.asIntN(64, value) === value) return 'int64'
  throw new DataError(`${value} has more than 64 bits`)
}

/** Merges the schemas of two list elements. Objects get the union of their fields. */
function commonSchema(one: Schema | null, other: Schema | null): Schema | null {
  // The type `bytes` is only inferred for nulls, so any other type wins.
  if (one === null || one.type === 'bytes') return other ?? one
  if (other === null || other.type === 'bytes') return one
  if (one.type !== other.type) throw new DataError(`A list has elements of the types ${one.type} and ${other.type}`)
  if (one === EMPTY_ARRAY || other === EMPTY_ARRAY) return one === EMPTY_ARRAY ? other : one
  if (one.type === 'array')
    return { ...one, values: commonSchema(one.values as Schema, other.values as Schema) as Schema }
  if (one.type !== 'struct') return one
  const fields = new Map(one.fields?.map(({ name, schema }) => [name, schema]))
  for (const { name, schema } of other.fields ?? [])
    fields.set(name, commonSchema(fields.get(name) ?? null, schema) as Schema)
  return { ...one, fields: Array.from(fields, ([name, schema]) => ({ name, schema })) }
}
