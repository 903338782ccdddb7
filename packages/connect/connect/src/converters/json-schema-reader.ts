import { DECIMAL, type Field, type NullOptions, type Schema, type SchemaType } from '../schema.ts'
import { DataError } from './data-error.ts'
import { type JsonDocument, type Subschema, type SchemaLocation, asSubschema, resolveRef } from './json-documents.ts'
import { ANY_JSON, JSON_ENUM, JSON_ONE_OF } from './json-schema-names.ts'
import { type JsonReader, createReader } from './json-schema-values.ts'

export interface ReadOptions extends NullOptions {
  /** Whether properties that are not in `required` may be null. */
  readonly optionalForNonRequired: boolean
}

/** Converts a JSON schema to a Connect schema, and creates a reader for its values. */
export function jsonReader(document: JsonDocument, options: ReadOptions): JsonReader {
  return createReader(new SubschemaReader(options).schema({ document, part: document.content }), options)
}

const CONNECT_TYPES = new Set(['int8', 'int16', 'int32', 'int64', 'float32', 'float64', 'bytes'])
const TYPES: Readonly<Record<string, SchemaType>> = {
  integer: 'int64',
  number: 'float64',
  string: 'string',
  boolean: 'boolean',
}

/** The maximum number of subschemas to expand, because references can make a small schema arbitrarily large. */
const MAX_PARTS = 100_000

class SubschemaReader {
  private readonly options: ReadOptions
  /** The subschemas that enclose the current one, used to detect recursion. */
  private readonly enclosing: Subschema[] = []
  private count = 0

  constructor(options: ReadOptions) {
    this.options = options
  }

  schema(location: SchemaLocation): Schema {
    if (++this.count > MAX_PARTS) throw new DataError(`a JSON schema describes more than ${MAX_PARTS} values`)
    const { origin, ...whole } = mergeAllOf(location)
    if (this.enclosing.includes(origin)) return ANY_JSON
    this.enclosing.push(origin)
    const schema = this.described(whole)
    this.enclosing.pop()
    return Object.freeze(schema)
  }

  private described({ document, part }: SchemaLocation): Schema {
    const options = part['oneOf'] ?? part['anyOf']
    if (Array.isArray(options)) return this.union(document, part, options.map(asSubschema))
    const types = [part['type']].flat().filter((type) => type !== undefined)
    const others = types.filter((type) => type !== 'null')
    if (others.length > 1) {
      const { type: _, ...rest } = part
      return this.union(
        document,
        {},
        types.map((type) => ({ ...rest, type })),
      )
    }
    const isNullable = others.length < types.length
    const schema = this.plain(document, part, others[0])
    return { ...schema, ...readMetadata(part, schema), ...(isNullable && { optional: true }) }
  }

  /**
   * Converts a union. A single type plus null becomes an optional type. Several types become a struct with one field
   * each.
   */
  private union(document: JsonDocument, enclosing: Subschema, options: readonly Subschema[]): Schema {
    const others = options.filter(({ type }) => type !== 'null')
    const optional = others.length < options.length && { optional: true }
    const schemas = others.map((part) => this.schema({ document, part }))
    const [only] = schemas
    if (schemas.length === 1 && only !== undefined) return { ...only, ...readMetadata(enclosing, only), ...optional }
    const fields = schemas.map((schema, at): Field => ({
      name: `${JSON_ONE_OF}.field.${at}`,
      schema: Object.freeze({ ...schema, optional: true }),
    }))
    return { type: 'struct', name: JSON_ONE_OF, fields, ...optional }
  }

  private plain(document: JsonDocument, part: Subschema, type: unknown): Schema {
    const own = part['connect.type']
    if (type === 'object' || (type === undefined && 'properties' in part)) return this.object(document, part)
    if (type === 'array' || (type === undefined && 'items' in part)) return this.list(document, part)
    if (Array.isArray(part['enum']) && part['enum'].every((symbol) => typeof symbol === 'string'))
      return enumSchema(part['enum'])
    if (type === 'number' && part['title'] === DECIMAL) return { type: 'bytes' }
    const known = TYPES[String(type)]
    if (known === undefined) return ANY_JSON
    return { type: CONNECT_TYPES.has(String(own)) ? (own as SchemaType) : known }
  }

  private object(document: JsonDocument, part: Subschema): Schema {
    const properties = Object.entries(asSubschema(part['properties']))
    const further = part['additionalProperties']
    if (properties.length === 0 && typeof further === 'object' && further !== null)
      return { type: 'map', keys: { type: 'string' }, values: this.schema({ document, part: asSubschema(further) }) }
    if (!('properties' in part)) return ANY_JSON
    const required = new Set(Array.isArray(part['required']) ? (part['required'] as string[]) : [])
    const fields = properties
      .map(([name, property], at) => ({ name, property: asSubschema(property), at }))
      .sort((a, b) => propertyIndex(a.property, a.at) - propertyIndex(b.property, b.at))
      .map(({ name, property }): Field => {
        const schema = this.schema({ document, part: property })
        const isOptional = this.options.optionalForNonRequired && !required.has(name)
        return { name, schema: isOptional ? Object.freeze({ ...schema, optional: true }) : schema }
      })
    return { type: 'struct', fields }
  }

  private list(document: JsonDocument, part: Subschema): Schema {
    const items = part['items']
    const values =
      typeof items === 'object' && !Array.isArray(items)
        ? this.schema({ document, part: asSubschema(items) })
        : ANY_JSON
    if (part['connect.type'] !== 'map') return { type: 'array', values }
    const [keys, value] = values.fields ?? []
    return keys === undefined || value === undefined
      ? { type: 'array', values }
      : { type: 'map', keys: keys.schema, values: value.schema }
  }
}

/** Returns a property's position. Converters store it in `connect.index`, because JSON objects are unordered. */
function propertyIndex(property: Subschema, at: number): number {
  const index = property['connect.index']
  return typeof index === 'number' ? index : at
}

function enumSchema(symbols: readonly string[]): Schema {
  const each = symbols.map((symbol) => [`${JSON_ENUM}.${symbol}`, symbol])
  return { type: 'string', parameters: { [JSON_ENUM]: '', ...(Object.fromEntries(each) as Record<string, string>) } }
}

interface MergedSubschema extends SchemaLocation {
  /** The target of the subschema's `$ref`, or the subschema itself if it has none. */
  readonly origin: Subschema
}

/** Merges a subschema with its `$ref` target and its `allOf` members. */
function mergeAllOf(location: SchemaLocation): MergedSubschema {
  let { document, part } = location
  let origin = part
  const seen = new Set<Subschema>()
  while (typeof part['$ref'] === 'string' && !seen.has(part)) {
    seen.add(part)
    const { $ref, ...beside } = part as Subschema & { readonly $ref: string }
    const target = resolveRef(document, $ref)
    document = target.document
    origin = target.part
    part = { ...target.part, ...beside }
  }
  const all = part['allOf']
  if (!Array.isArray(all)) return { document, part, origin }
  const { allOf: _, ...rest } = part
  const parts = [...all.map((member) => mergeAllOf({ document, part: asSubschema(member) }).part), rest]
  const properties = Object.assign({}, ...parts.map((member) => asSubschema(member['properties']))) as Subschema
  const required = parts.flatMap((member) =>
    Array.isArray(member['required']) ? (member['required'] as string[]) : [],
  )
  const whole = Object.assign({}, ...parts) as Subschema
  const hasProperties = Object.keys(properties).length > 0
  return {
    document,
    origin,
    part: { ...whole, ...(hasProperties && { properties }), ...(required.length > 0 && { required }) },
  }
}

function readMetadata(part: Subschema, schema: Schema): Partial<Schema> {
  const { title, description, default: given, 'connect.version': version, 'connect.parameters': parameters } = part
  const named: Schema = {
    ...schema,
    ...(typeof title === 'string' && { name: title }),
    ...(typeof parameters === 'object' && {
      parameters: { ...schema.parameters, ...(parameters as Record<string, string>) },
    }),
  }
  return {
    ...named,
    ...(typeof version === 'number' && { version }),
    ...(typeof description === 'string' && { doc: description }),
    ...(given !== undefined && given !== null && { default: createReader(named, { nullIsDefault: true }).read(given) }),
  }
}
