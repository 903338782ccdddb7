import { getOrInsert } from '@millrace/base'
import { type Schema, type SinkRecord, STRING, withAllDigits } from '@millrace/connect'
import { RefusedError } from '../database/database.ts'
import { type ChangeEvent, type Fields, hasEventNames } from './change-event.ts'
import type { SinkSettings } from './sink-config.ts'

/** A column that records write to, and how to get its value from a record. */
export interface LayoutField {
  readonly name: string
  /** The field's schema, or null for schemaless JSON. */
  readonly schema: Schema | null
  readonly of: (record: SinkRecord, row: Fields | null) => unknown
}

/** The columns for all records with the same schemas, primary key columns first. */
export interface Layout {
  readonly fields: readonly LayoutField[]
  readonly keyLength: number
  /** Whether the record is a delete by key, which has no other fields. */
  readonly isDeletion: boolean
  /** Whether the records are change events, whose values are in Debezium's formats even if no schema says so. */
  readonly isChangeEvent: boolean
}

const COORDINATES = ['__connect_topic', '__connect_partition', '__connect_offset'] as const
const INT32: Schema = Object.freeze({ type: 'int32' })
const INT64: Schema = Object.freeze({ type: 'int64' })

const MAX_SHAPES = 1_000

/** Determines which columns a record writes to. The result is cached per record shape. */
export class Layouts {
  private readonly settings: SinkSettings
  /** The cached layouts, keyed by key schema, value schema and topic. */
  private readonly bySchema = new WeakMap<object, Map<string, Layout>>()
  private readonly ids = new WeakMap<object, number>()
  private lastId = 0

  constructor(settings: SinkSettings) {
    this.settings = settings
  }

  /** Returns the layout of a record. Throws if the record lacks its primary key fields. */
  of(record: SinkRecord, event: ChangeEvent): Layout {
    if (this.settings.keyMode === 'record_key' && (record.key.value ?? null) === null)
      throw new RefusedError('The record has no key, but pk.mode=record_key takes the primary key from it.')
    const ofValue = event.schema ?? PLAIN_JSON
    const known = getOrInsert(this.bySchema, ofValue, () => new Map<string, Layout>())
    const shape = `${record.topic} ${this.shapeKey(record.key)} ${event.schema === null ? fieldNames(event.row ?? event.before) : ''}${event.operation}${event.source === null ? '' : '!'}`
    const layout = known.get(shape) ?? this.create(record, event)
    // Bound the cache, because records may keep arriving with new field names.
    if (known.size > MAX_SHAPES) known.clear()
    known.set(shape, layout)
    return layout
  }

  private shapeKey({ schema, value }: SinkRecord['key']): string {
    if (schema === null) return fieldNames(value)
    const id = getOrInsert(this.ids, schema, () => ++this.lastId)
    return String(id)
  }

  private create(record: SinkRecord, event: ChangeEvent): Layout {
    const key = this.primaryKeyFields(record, event)
    const isDeletion = event.operation === 'delete' && key.length > 0
    const names = new Set(key.map(({ name }) => name))
    const others = isDeletion
      ? []
      : listFields(event.schema, event.row ?? event.before).filter(
          ({ name }) => !names.has(name) && this.settings.stores(record.topic, name),
        )
    const fields = [...key, ...others.map(({ name, schema }) => ({ name, schema, of: fieldGetter(name) }))]
    if (fields.length === 0) throw new RefusedError('The record has no fields that could be stored.')
    const isChangeEvent = event.source !== null || hasEventNames(record, event.row && event)
    return { fields, keyLength: key.length, isDeletion, isChangeEvent }
  }

  private primaryKeyFields(record: SinkRecord, event: ChangeEvent): readonly LayoutField[] {
    const { keyMode, keyFields } = this.settings
    if (keyMode === 'none') return []
    if (keyMode === 'kafka') return coordinates(keyFields.length === 0 ? COORDINATES : keyFields)
    if (keyMode === 'record_key') return keyOfRecord(record, keyFields)
    const fields = listFields(event.schema, event.row)
    return selectFields(fields, keyFields, 'value').map(({ name, schema }) => ({ name, schema, of: fieldGetter(name) }))
  }
}

/** The cache key that stands in for the schema of schemaless JSON. */
const PLAIN_JSON = {}

type NamedSchema = Pick<LayoutField, 'name' | 'schema'>

function listFields(schema: Schema | null, value: unknown): readonly NamedSchema[] {
  if (schema !== null) return schema.fields ?? []
  return Object.keys(value ?? {}).map((name) => ({ name, schema: null }))
}

function fieldNames(value: unknown): string {
  return typeof value === 'object' && value !== null ? Object.keys(value).join('\0') : typeof value
}

function fieldGetter(name: string): LayoutField['of'] {
  return (_record, row) => row?.[name]
}

/**
 * Returns the key fields for topic, partition and offset. They use the record's original topic, because a
 * transformation can map several topics to one name.
 */
function coordinates([topic = '', partition = '', offset = '']: readonly string[]): readonly LayoutField[] {
  return [
    { name: topic, schema: STRING, of: ({ source }) => source.topic },
    { name: partition, schema: INT32, of: ({ source }) => source.partition },
    { name: offset, schema: INT64, of: (record) => record.offset },
  ]
}

function keyOfRecord({ key }: SinkRecord, names: readonly string[]): readonly LayoutField[] {
  const { schema, value } = key
  const isStruct = schema === null ? typeof value === 'object' : schema.type === 'struct'
  if (isStruct)
    return selectFields(listFields(schema, value), names, 'key').map(({ name, schema: ofField }) => ({
      name,
      schema: ofField,
      of: (record) => (withAllDigits(record.key.value) as Fields)[name],
    }))
  const [name] = names
  if (name === undefined || names.length > 1)
    throw new RefusedError('The key of the record is a single value: name the column for it in pk.fields.')
  return [{ name, schema, of: (record) => record.key.value }]
}

function selectFields(fields: readonly NamedSchema[], names: readonly string[], part: string): readonly NamedSchema[] {
  if (names.length === 0) return fields
  return names.map((name) => {
    const field = fields.find((candidate) => candidate.name === name)
    if (field === undefined)
      throw new RefusedError(`The ${part} of the record has no field ${name}, which pk.fields names.`)
    return field
  })
}
