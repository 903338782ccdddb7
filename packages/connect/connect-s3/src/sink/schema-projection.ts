import { getOrInsert } from '@millrace/base'
import { type Data, type Schema, structValue } from '@millrace/connect'
import type { SinkConfig } from './sink-config.ts'

type Compatibility = SinkConfig['schema.compatibility']

/** Interns schemas. Equal schemas can be different objects, for example when a converter has parsed them twice. */
export class KnownSchemas {
  private readonly byText = new Map<string, Schema>()
  private readonly same = new WeakMap<Schema, Schema>()

  /** Returns the canonical instance of a schema: the first equal one that was seen. */
  find(schema: Schema): Schema {
    return getOrInsert(this.same, schema, () => {
      const text = JSON.stringify(schema, (_, value: unknown) =>
        typeof value === 'bigint' ? `${value}n` : value instanceof Map ? [...value] : value,
      )
      return getOrInsert(this.byText, text, () => schema)
    })
  }
}

/**
 * Whether a record should be converted from its schema (`own`) to the schema now in use in its directory (`current`).
 */
export function canProject(own: Schema, current: Schema, compatibility: Compatibility): boolean {
  if (own === current) return true
  if (compatibility === 'NONE' || own.version === undefined || current.version === undefined) return false
  // Convert only between different versions of the same named schema. Two schemas with the same version number can
  // still differ, because change events keep their version when a column is added.
  if (own.name !== current.name) return false
  return compatibility === 'FORWARD' ? own.version > current.version : own.version < current.version
}

/**
 * Converts a value to another version of its schema. Added fields get their defaults, and removed fields are dropped.
 * Throws if that is impossible.
 */
export function project({ schema, value }: Data, to: Schema): unknown {
  if (value === null || value === undefined) {
    if (value === null && to.optional === true) return null
    if (to.default !== undefined) return to.default
    if (to.optional === true) return null
    throw new Error('null, but the newer version of its schema does not allow that')
  }
  if (schema === null || schema === to) return value
  if (schema.type !== to.type && !isWider(to.type, schema.type))
    throw new Error(`the versions of its schema have different types, ${schema.type} and ${to.type}`)
  // Numbers with different logical types may have different units, such as milliseconds and microseconds.
  if (NUMBERS.includes(to.type) && schema.name !== undefined && to.name !== undefined && schema.name !== to.name)
    throw new Error(`the versions of its schema have different types, ${schema.name} and ${to.name}`)
  if (to.type === 'struct') return projectStruct(schema, value as Readonly<Record<string, unknown>>, to)
  const [from, items] = [schema.values as Schema, to.values as Schema]
  if (to.type === 'array')
    return (value as unknown[]).map((element) => project({ schema: from, value: element }, items))
  if (to.type !== 'map') return value
  const entries = value instanceof Map ? [...(value as Map<unknown, unknown>)] : Object.entries(value)
  return new Map(entries.map(([key, one]) => [key, project({ schema: from, value: one }, items)]))
}

function projectStruct(from: Schema, value: Readonly<Record<string, unknown>>, to: Schema): object {
  const known = new Map((from.fields ?? []).map(({ name, schema }) => [name, schema]))
  return structValue(to, ({ name, schema }) => {
    try {
      return project({ schema: known.get(name) ?? null, value: value[name] }, schema)
    } catch (error) {
      throw new Error(`field "${name}": ${(error as Error).message}`, { cause: error })
    }
  })
}

const NUMBERS = ['int8', 'int16', 'int32', 'int64', 'float32', 'float64']

function isWider(type: string, than: string): boolean {
  return NUMBERS.includes(than) && NUMBERS.indexOf(type) > NUMBERS.indexOf(than)
}
