import { getOrInsert } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import type { Data, Header } from '../record.ts'
import type { Field, Schema } from '../schema.ts'

/** A source or sink record, as transformations see it. */
export interface ConnectRecord {
  readonly topic: string
  readonly partition?: number
  /** The record's offset. Only sink records have one. */
  readonly offset?: number
  readonly timestamp?: number
  readonly key: Data
  readonly value: Data
  readonly headers: readonly Header[]
}

/** Returns the changed record, or null if the record is to be dropped. */
export type Transform = <R extends ConnectRecord>(record: R) => R | null

export type Predicate = (record: ConnectRecord) => boolean

/** A transformation or predicate class that a configuration can name. */
export interface TransformClass<Keys extends ConfigKeys = ConfigKeys, Made = Transform> {
  /** The name of Kafka Connect's class without its package, such as `Cast`. */
  readonly name: string
  readonly package: string
  /** Whether there is one class for keys and one for values, such as `Cast$Key` and `Cast$Value`. */
  readonly hasParts: boolean
  readonly config: Keys
  /** Creates an instance. Throws if the configuration is invalid. */
  create(config: ConfigOf<Keys>, part: 'key' | 'value'): Made
}

export const KAFKA = 'org.apache.kafka.connect.transforms'

/** A transformation of keys or values. */
export function onKeyOrValue(part: 'key' | 'value', change: (data: Data, record: ConnectRecord) => Data): Transform {
  return (record) => {
    const data = record[part]
    const changed = change(data, record)
    return changed === data ? record : { ...record, [part]: changed }
  }
}

/** Memoizes a function by schema, so that records with the same input schema also share their output schema. */
export function cacheBySchema<T>(make: (schema: Schema) => T): (schema: Schema) => T {
  const made = new WeakMap<Schema, T>()
  return (schema) => {
    return getOrInsert(made, schema, () => make(schema))
  }
}

export type Fields = Readonly<Record<string, unknown>>

/** The fields of a struct, or of a map without a schema. */
export function requireFields({ schema, value }: Data, purpose: string): Fields {
  if (schema !== null && schema.type !== 'struct')
    throw new DataError(`The transform (${purpose}) needs a struct, but got the type ${schema.type}`)
  if (typeof value !== 'object' || value === null || Array.isArray(value) || value instanceof Uint8Array)
    throw new DataError(`The transform (${purpose}) needs an object with fields, but got the type ${typeof value}`)
  return value instanceof Map ? Object.fromEntries(value) : (value as Fields)
}

/** Returns a field's value, or null if it is missing. Inherited properties such as `constructor` are not fields. */
export function ownField(fields: Fields, name: string): unknown {
  return Object.hasOwn(fields, name) ? (fields[name] ?? null) : null
}

/** Copies a struct schema with new fields. Throws on duplicate names, because one value would overwrite the other. */
export function withFields(schema: Schema, fields: readonly Field[]): Schema {
  checkUnique(fields.map(({ name }) => name))
  return Object.freeze({ ...schema, fields })
}

/** Builds a struct value from its entries. Throws on duplicate names. */
export function uniqueFields(entries: readonly (readonly [string, unknown])[]): Fields {
  checkUnique(entries.map(([name]) => name))
  return Object.fromEntries(entries)
}

function checkUnique(names: readonly string[]): void {
  const seen = new Set<string>()
  for (const name of names) {
    if (seen.has(name))
      throw new DataError(`two fields would have the name "${name}". Rename one with ReplaceField first.`)
    seen.add(name)
  }
}

/** Returns a field's value, or its default if the value is null. */
export function fieldValue(value: unknown, { schema }: Pick<Field, 'schema'>): unknown {
  return value ?? schema.default ?? null
}

/** The setting `replace.null.with.default`. */
export const NULL_IS_DEFAULT = {
  type: 'BOOLEAN',
  default: false,
  importance: 'MEDIUM',
  doc: 'Read a null field as the default of its schema, if there is one.',
} as const
