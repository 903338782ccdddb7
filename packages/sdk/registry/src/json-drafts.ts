import type { AnySchemaObject } from 'ajv'

/** A schema converted to the syntax of draft 7 or later, with its `$schema` keyword removed. */
export interface KnownDraft {
  readonly schema: AnySchemaObject
  readonly draft: '4' | '7' | '2019' | '2020'
}

/**
 * The keywords that contain subschemas. A keyword in `SCHEMAS` holds a schema or a list of schemas. A keyword in
 * `NAMED_SCHEMAS` holds an object that maps names to schemas.
 */
const SCHEMAS = ['items', 'additionalItems', 'additionalProperties', 'not', 'allOf', 'anyOf', 'oneOf']
const NAMED_SCHEMAS = ['properties', 'patternProperties', 'definitions', 'dependencies']
/** Detects draft 4, the only draft in which `exclusiveMinimum` and `exclusiveMaximum` are booleans. */
const FLAG = /"exclusive(?:Min|Max)imum"\s*:\s*(?:true|false)/

/** Detects the draft of a schema, even if it does not declare one. Drafts 6 and 7 are read in the same way. */
export function knownDraft(schema: unknown): KnownDraft {
  if (typeof schema !== 'object' || schema === null) return { schema: schema as AnySchemaObject, draft: '7' }
  // Drop `$async`. It makes Ajv's validator return a promise, which is truthy even for an invalid value.
  const { $schema, $async: _, ...content } = schema as AnySchemaObject
  const name = typeof $schema === 'string' ? $schema : ''
  if (name.includes('2020-12')) return { schema: content, draft: '2020' }
  if (name.includes('2019-09')) return { schema: content, draft: '2019' }
  const is4 = name.includes('draft-04') || (name === '' && FLAG.test(JSON.stringify(content)))
  return is4 ? { schema: fromDraft4(content) as AnySchemaObject, draft: '4' } : { schema: content, draft: '7' }
}

/** Converts a draft 4 schema, which has `id` instead of `$id`, and marks exclusive limits with a boolean flag. */
function fromDraft4(schema: unknown): unknown {
  if (Array.isArray(schema)) return schema.map(fromDraft4)
  if (typeof schema !== 'object' || schema === null) return schema
  const { id, exclusiveMinimum, exclusiveMaximum, ...rest } = schema as AnySchemaObject
  const changed: AnySchemaObject = { ...rest }
  if (typeof id === 'string') changed.$id = id
  if (exclusiveMinimum === true) changed['exclusiveMinimum'] = rest['minimum']
  if (exclusiveMaximum === true) changed['exclusiveMaximum'] = rest['maximum']
  for (const key of SCHEMAS) if (key in rest) changed[key] = fromDraft4(rest[key])
  for (const key of NAMED_SCHEMAS) {
    const named = rest[key] as object | undefined
    if (typeof named === 'object')
      changed[key] = Object.fromEntries(Object.entries(named).map(([name, one]) => [name, fromDraft4(one)]))
  }
  return changed
}
