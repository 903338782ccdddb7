import type { ConfigKeys } from '../config.ts'
import { DataError } from '../converters/data-error.ts'
import { type Data, isNull } from '../record.ts'
import type { Field, Schema } from '../schema.ts'
import { isFields } from '../values/forms.ts'
import { FIELD_SYNTAX, fieldPath } from './field-path.ts'
import { nestedFieldCheck } from './nested-fields.ts'
import { isEnvelope } from './new-record-state.ts'
import {
  cacheBySchema,
  type Fields,
  fieldValue,
  KAFKA,
  NULL_IS_DEFAULT,
  onKeyOrValue,
  ownField,
  requireFields,
  type TransformClass,
  uniqueFields,
  withFields,
} from './transformation.ts'

const EXTRACT_FIELD = {
  field: { type: 'STRING', importance: 'MEDIUM', doc: 'The field that replaces the whole key or value.' },
  ...FIELD_SYNTAX,
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const extractField: TransformClass<typeof EXTRACT_FIELD> = {
  name: 'ExtractField',
  package: KAFKA,
  hasParts: true,
  config: EXTRACT_FIELD,
  create(config, part) {
    const path = fieldPath(config.field, config['field.syntax.version'])
    return onKeyOrValue(part, (data) => {
      if (isNull(data)) return data.schema === null ? data : { schema: path.findSchema(data.schema), value: null }
      return path.read(data, config['replace.null.with.default'])
    })
  },
}

const HOIST_FIELD = {
  field: {
    type: 'STRING',
    importance: 'MEDIUM',
    doc: 'The key or value is wrapped in a field of this name.',
  },
} as const satisfies ConfigKeys

export const hoistField: TransformClass<typeof HOIST_FIELD> = {
  name: 'HoistField',
  package: KAFKA,
  hasParts: true,
  config: HOIST_FIELD,
  create({ field: name }, part) {
    const hoisted = cacheBySchema((schema) => Object.freeze({ type: 'struct', fields: [{ name, schema }] } as const))
    return onKeyOrValue(part, ({ schema, value }) => ({
      schema: schema === null ? null : hoisted(schema),
      value: { [name]: value },
    }))
  },
}

const REPLACE_FIELD = {
  exclude: {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'The fields to drop, even if include lists them.',
  },
  include: {
    type: 'LIST',
    default: [],
    importance: 'MEDIUM',
    doc: 'The fields to keep. An empty list keeps all.',
  },
  renames: { type: 'LIST', default: [], importance: 'MEDIUM', doc: 'The fields to rename, each as old:new.' },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const replaceField: TransformClass<typeof REPLACE_FIELD> = {
  name: 'ReplaceField',
  package: KAFKA,
  hasParts: true,
  config: REPLACE_FIELD,
  create({ exclude, include, renames, 'replace.null.with.default': nullIsDefault }, part) {
    const names = new Map(renames.map(parsePair))
    const isKept = (name: string): boolean =>
      !exclude.includes(name) && (include.length === 0 || include.includes(name))
    const checkNested = nestedFieldCheck('ReplaceField', exclude)
    const nameOf = (name: string): string => names.get(name) ?? name
    const changed = cacheBySchema((schema) => {
      const kept = (schema.fields ?? []).filter(({ name }) => isKept(name))
      return {
        kept,
        schema: withFields(
          schema,
          kept.map((field) => ({ ...field, name: nameOf(field.name) })),
        ),
      }
    })
    return onKeyOrValue(part, (data) => {
      const { schema } = data
      if (isNull(data)) return data
      const fields = requireFields(data, 'field replacement')
      // Outside of change events, `exclude` mostly trims records, and a nested field with the same name is another one.
      if (isChangeEvent(schema, fields) && isKept('after')) checkNested(schema, fields)
      if (schema === null) {
        const entries = Object.entries(fields).filter(([name]) => isKept(name))
        return { schema, value: uniqueFields(entries.map(([name, one]) => [nameOf(name), one])) }
      }
      const { kept, schema: after } = changed(schema)
      const valueOf = (field: Field): unknown =>
        nullIsDefault ? fieldValue(fields[field.name], field) : fields[field.name]
      return { schema: after, value: Object.fromEntries(kept.map((field) => [nameOf(field.name), valueOf(field)])) }
    })
  },
}

function isChangeEvent(schema: Schema | null, fields: object): boolean {
  return schema === null ? 'op' in fields && 'before' in fields && 'after' in fields : isEnvelope(schema)
}

function parsePair(text: string): readonly [string, string] {
  const [from = '', to = '', more] = text.split(':')
  if (from.trim() === '' || to.trim() === '' || more !== undefined)
    throw new Error(`Invalid rename mapping: ${text}. It must be old:new.`)
  return [from.trim(), to.trim()]
}

const SCHEMA_METADATA = {
  'schema.name': { type: 'STRING', default: null, importance: 'HIGH', doc: 'The new name of the schema.' },
  'schema.version': { type: 'INT', default: null, importance: 'HIGH', doc: 'The new version of the schema.' },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const setSchemaMetadata: TransformClass<typeof SCHEMA_METADATA> = {
  name: 'SetSchemaMetadata',
  package: KAFKA,
  hasParts: true,
  config: SCHEMA_METADATA,
  create({ 'schema.name': name, 'schema.version': version }, part) {
    const changed = cacheBySchema((schema) =>
      Object.freeze({ ...schema, ...(name !== null && { name }), ...(version !== null && { version }) }),
    )
    return onKeyOrValue(part, (data) => {
      if (data.schema === null && isNull(data)) return data
      if (data.schema === null)
        throw new DataError('SetSchemaMetadata got data without a schema. Use a converter that provides schemas.')
      return { schema: changed(data.schema), value: data.value }
    })
  },
}

const VALUE_TO_KEY = {
  fields: { type: 'LIST', importance: 'HIGH', doc: 'The value fields that make up the new key.' },
  'replace.null.with.default': NULL_IS_DEFAULT,
} as const satisfies ConfigKeys

export const valueToKey: TransformClass<typeof VALUE_TO_KEY> = {
  name: 'ValueToKey',
  package: KAFKA,
  hasParts: false,
  config: VALUE_TO_KEY,
  create({ fields: names, 'replace.null.with.default': nullIsDefault }) {
    const keySchema = cacheBySchema((schema): Schema => {
      const fields = names.map((name) => findField(schema, name))
      return Object.freeze({ type: 'struct', fields })
    })
    return (record) => {
      const { value } = record
      const fields = requireFields(value, 'copying fields from value to key')
      return { ...record, key: buildKey(fields, value.schema === null ? null : keySchema(value.schema)) }
    }
    function buildKey(fields: Fields, schema: Schema | null): Data {
      const values = names.map((name, at) => {
        const field = schema?.fields?.[at]
        return [name, field === undefined || !nullIsDefault ? ownField(fields, name) : fieldValue(fields[name], field)]
      })
      return { schema, value: Object.fromEntries(values) }
    }
  },
}

function findField(schema: Schema, name: string): Field {
  const field = schema.fields?.find((candidate) => candidate.name === name)
  if (field === undefined) throw new DataError(`The value has no field ${name} to put into the key`)
  return field
}

const FLATTEN = {
  delimiter: {
    type: 'STRING',
    default: '.',
    importance: 'MEDIUM',
    doc: 'Joins the names of nested fields, like the dot in address.city.',
  },
} as const satisfies ConfigKeys

export const flatten: TransformClass<typeof FLATTEN> = {
  name: 'Flatten',
  package: KAFKA,
  hasParts: true,
  config: FLATTEN,
  create({ delimiter }, part) {
    const flat = cacheBySchema((schema) =>
      withFields(schema, flatFields(schema, { prefix: '', delimiter, isOptional: schema.optional === true })),
    )
    return onKeyOrValue(part, (data) => {
      if (isNull(data)) return data.schema === null ? data : { schema: flat(data.schema), value: null }
      const fields = requireFields(data, 'flattening')
      const entries: [string, unknown][] = []
      flattenInto(entries, fields, { schema: data.schema, prefix: '', delimiter })
      return { schema: data.schema === null ? null : flat(data.schema), value: uniqueFields(entries) }
    })
  },
}

interface FlattenContext {
  readonly prefix: string
  readonly delimiter: string
}

function flatFields(
  { fields = [] }: Schema,
  context: FlattenContext & { readonly isOptional: boolean },
): readonly Field[] {
  const { prefix, delimiter, isOptional } = context
  return fields.flatMap(({ name, schema }) => {
    const optional = isOptional || schema.optional === true
    if (schema.type === 'struct')
      return flatFields(schema, { prefix: prefix + name + delimiter, delimiter, isOptional: optional })
    return [
      {
        name: prefix + name,
        schema: optional === (schema.optional === true) ? schema : Object.freeze({ ...schema, optional }),
      },
    ]
  })
}

function flattenInto(
  into: [string, unknown][],
  fields: Fields | null,
  context: FlattenContext & { readonly schema: Schema | null },
): void {
  const { schema, prefix, delimiter } = context
  const names = schema === null ? Object.keys(fields ?? {}) : (schema.fields ?? []).map(({ name }) => name)
  for (const [at, name] of names.entries()) {
    const value = fields?.[name] ?? null
    const inner = schema?.fields?.[at]?.schema ?? null
    const isNested = inner === null ? isFields(value) : inner.type === 'struct'
    if (isNested)
      flattenInto(into, value === null ? null : requireFields({ schema: inner, value }, 'flattening'), {
        schema: inner,
        prefix: prefix + name + delimiter,
        delimiter,
      })
    else into.push([prefix + name, inner === null || fields === null ? value : fieldValue(value, { schema: inner })])
  }
}
