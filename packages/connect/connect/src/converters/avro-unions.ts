import { DECIMAL, type Schema } from '../schema.ts'

/**
 * The struct name that Confluent's converter uses for a union. The struct has one field per type, and only one field is
 * set.
 */
const UNION = 'io.confluent.connect.avro.Union'

/**
 * The schema for a recursive reference. Connect schemas cannot be recursive, so the nested record becomes a JSON
 * string.
 */
export const RECURSIVE: Schema = Object.freeze({ type: 'string', name: 'millrace.avro.Recursive' })

/**
 * Builds the struct that represents a union, with one field per type. Each field is named after its type's simple name.
 * If two types have the same simple name, their fields use the full names in `names`.
 */
export function unionSchema(types: readonly Schema[], names: readonly string[], optional: boolean): Schema {
  const simple = names.map(simpleName)
  const fields = types.map((type, at) => ({
    name: (simple.filter((other) => other === simple[at]).length > 1 ? names : simple)[at] as string,
    schema: Object.freeze({ ...type, optional: true }),
  }))
  return Object.freeze({ type: 'struct', name: UNION, fields, ...(optional && { optional: true }) })
}

export function isUnionSchema({ type, name }: Schema): boolean {
  return type === 'struct' && name === UNION
}

/**
 * Takes a union value that avsc has decoded, and returns it with the name of the matching struct field. If the union's
 * types are ambiguous, avsc wraps the value as `{ [typeName]: value }`, and this function unwraps it.
 */
export function findUnionMember(
  { fields = [] }: Schema,
  value: unknown,
): { readonly name: string; readonly value: unknown } {
  const kinds = fields.map(({ schema }) => (schema.name === DECIMAL ? null : schemaKind(schema)))
  const isNamed = kinds.some((kind, at) => kind !== null && kinds.indexOf(kind) !== at)
  const [named] = isNamed ? Object.entries(value as object) : []
  if (named !== undefined)
    return { name: fields.some(({ name }) => name === named[0]) ? named[0] : simpleName(named[0]), value: named[1] }
  const kind = valueKind(value)
  const found = fields[kinds.indexOf(kind)] ?? fields.find(({ schema }) => schema.name === DECIMAL)
  return { name: found?.name ?? '', value }
}

function simpleName(name: string): string {
  return name.slice(name.lastIndexOf('.') + 1)
}

type Kind = 'number' | 'string' | 'boolean' | 'bytes' | 'array' | 'object'

function schemaKind({ type, name, keys }: Schema): Kind {
  if (name === RECURSIVE.name) return 'object'
  if (type === 'string' || type === 'boolean' || type === 'bytes' || type === 'array') return type
  if (type === 'struct') return 'object'
  // A map with non-string keys is encoded as a list of entries.
  if (type === 'map') return keys?.type === 'string' && keys.optional !== true ? 'object' : 'array'
  return 'number'
}

function valueKind(value: unknown): Kind {
  if (typeof value === 'string' || typeof value === 'boolean') return typeof value as Kind
  if (typeof value === 'number' || typeof value === 'bigint') return 'number'
  return value instanceof Uint8Array ? 'bytes' : Array.isArray(value) ? 'array' : 'object'
}
