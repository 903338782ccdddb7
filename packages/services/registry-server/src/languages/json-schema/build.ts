import { unwrapNumber, sortedJson } from '@millrace/schema-model'
import { InvalidSchema } from '../parsed-schema.ts'
import { absolute, type Documents, idOf, type SchemaLocation } from './documents.ts'
import {
  ANYTHING,
  type ArrayPart,
  type Limits,
  NOTHING,
  type NumberPart,
  type ObjectPart,
  type Part,
  dereference,
  type StringPart,
} from './parts.ts'

type Json = Readonly<Record<string, unknown>>

const OF_TEXT = ['minLength', 'maxLength']
const OF_NUMBERS = ['minimum', 'maximum', 'exclusiveMinimum', 'exclusiveMaximum']
const OF_OBJECTS = ['minProperties', 'maxProperties']
const OF_ARRAYS = ['minItems', 'maxItems']
/** The keywords that imply the type of a schema without `type`. */
const SIGNS = {
  string: [...OF_TEXT, 'pattern'],
  number: [...OF_NUMBERS, 'multipleOf'],
  object: [
    ...OF_OBJECTS,
    'properties',
    'required',
    'additionalProperties',
    'patternProperties',
    'dependencies',
    'dependentRequired',
    'dependentSchemas',
  ],
  array: [...OF_ARRAYS, 'items', 'additionalItems', 'prefixItems', 'uniqueItems'],
}
const TYPES = [...Object.keys(SIGNS), 'boolean', 'null']
const COMBINATIONS = ['allOf', 'anyOf', 'oneOf'] as const

/**
 * The constraints that Confluent's registry does not compare. Each constraint's keywords are split into those that hold
 * subschemas and those that hold plain values.
 */
const UNCOMPARED = {
  if: { schemas: ['if', 'then', 'else'], values: [] },
  contains: { schemas: ['contains'], values: ['minContains', 'maxContains'] },
  propertyNames: { schemas: ['propertyNames'], values: [] },
  format: { schemas: [], values: ['format'] },
} as const

/**
 * The rules by which a schema is interpreted:
 * - `registry`: like Confluent's registry, which ignores some constraints and infers a missing `type`.
 * - `validator`: like a validator that applies all keywords.
 * - `validator of its draft`: like a validator that applies only the keywords of the schema's draft.
 */
export type Interpretation = 'registry' | 'validator' | 'validator of its draft'

/**
 * Converts a JSON schema to `Part`s. A schema is rejected only if it cannot be interpreted. Unknown keywords are
 * ignored. A limit or pattern of the wrong type, such as `minLength: "a"`, constrains nothing, but still helps to infer
 * a missing `type`.
 */
export class PartBuilder {
  private readonly documents: Documents
  private readonly isExact: boolean
  private readonly isByDraft: boolean
  private readonly built = new Map<object, Part>()

  constructor(documents: Documents, reading: Interpretation) {
    this.documents = documents
    this.isExact = reading !== 'registry'
    this.isByDraft = reading === 'validator of its draft'
  }

  part(location: SchemaLocation): Part {
    const { schema } = location
    if (schema === true) return ANYTHING
    if (schema === false) return NOTHING
    if (typeof schema !== 'object' || schema === null || Array.isArray(schema))
      throw new InvalidSchema(
        `a JSON schema must be an object, true or false, not ${JSON.stringify(schema)?.slice(0, 100)}`,
      )
    let part = this.built.get(schema)
    if (part === undefined) {
      part = this.read(this.isByDraft ? restrictToDraft(location.document.root, schema) : (schema as Json), location)
      this.built.set(schema, part)
    }
    return part
  }

  private read(schema: Json, location: SchemaLocation): Part {
    const inside = { ...location, base: absolute(idOf(schema) ?? '', location.base) }
    const parts = [
      ...this.references(schema, inside),
      ...this.readTypes(schema, inside),
      ...this.enumerations(schema),
      ...this.readCombinations(schema, inside),
      ...this.conditions(schema, inside),
    ]
    const part: Part = parts.length > 1 ? { kind: 'allOf', parts } : (parts[0] ?? ANYTHING)
    // `nullable` is an OpenAPI keyword, which validators support.
    if (!this.isExact || schema['nullable'] !== true) return part
    return { kind: 'anyOf', parts: [...(part.kind === 'anyOf' ? part.parts : [part]), { kind: 'null' }] }
  }

  private references(schema: Json, location: SchemaLocation): readonly Part[] {
    const reference = schema['$ref'] ?? schema['$dynamicRef'] ?? (this.isExact && schema['$recursiveRef'])
    if (typeof reference !== 'string') return []
    const found = this.documents.find(reference, location)
    if (found !== null) return [{ kind: 'reference', target: () => this.part(found) }]
    return [this.isExact ? condition('$ref', absolute(reference, location.base)) : { kind: 'elsewhere' }]
  }

  private readTypes(schema: Json, location: SchemaLocation): readonly Part[] {
    const { type } = schema
    if (type === undefined) {
      const signs = Object.entries(SIGNS).filter(([, keywords]) => keywords.some((keyword) => keyword in schema))
      const isSealed = UNEVALUATED.some((keyword) => keyword in schema)
      if (!this.isExact || (signs.length === 0 && !isSealed))
        return signs.map(([type]) => this.ofType(type, schema, location))
      return [{ kind: 'anyOf', parts: TYPES.map((typeName) => this.ofType(typeName, schema, location)) }]
    }
    if (!Array.isArray(type)) return [this.ofType(type, schema, location)]
    return [{ kind: 'anyOf', parts: Array.from(new Set(type), (typeName) => this.ofType(typeName, schema, location)) }]
  }

  private ofType(type: unknown, schema: Json, location: SchemaLocation): Part {
    switch (type) {
      case 'string':
        return text(schema)
      case 'integer':
      case 'number':
        return { ...numbers(schema, type === 'integer'), hasIntegers: this.isExact || type === 'integer' }
      case 'boolean':
      case 'null':
        return { kind: type }
      case 'object':
        return this.objects(schema, location)
      case 'array':
        return this.arrays(schema, location)
      case 'any':
        return ANYTHING
      default:
        throw new InvalidSchema(`the schema has the unknown type ${JSON.stringify(type)}`)
    }
  }

  private enumerations(schema: Json): readonly Part[] {
    const parts: Part[] = []
    if ('enum' in schema) {
      const values = list(schema, 'enum').map(sortedJson)
      parts.push({ kind: 'enumeration', keyword: 'enum', values: new Set(values) })
    }
    if ('const' in schema)
      parts.push({ kind: 'enumeration', keyword: 'const', values: new Set([sortedJson(schema['const'])]) })
    return parts
  }

  private readCombinations(schema: Json, location: SchemaLocation): readonly Part[] {
    const parts: Part[] = COMBINATIONS.filter((kind) => kind in schema).map((kind) => ({
      kind,
      parts: list(schema, kind).map((branch) => this.part({ ...location, schema: branch })),
    }))
    if ('not' in schema) parts.push({ kind: 'not', part: this.part({ ...location, schema: schema['not'] }) })
    return parts
  }

  private conditions(schema: Json, location: SchemaLocation): readonly Part[] {
    if (!this.isExact) return 'if' in schema ? [condition('if', null)] : []
    const uncompared = Object.entries(UNCOMPARED)
      .filter(([keyword]) => keyword in schema)
      .map(([keyword, { schemas, values }]) => {
        const parts = schemas.map((key) => this.optional(schema[key], location))
        return condition(
          keyword,
          values.map((key) => schema[key] ?? null),
          parts,
        )
      })
    // The meaning of an `unevaluated*` keyword depends on its sibling keywords and the schemas they refer to. Pass
    // those to `condition` too, so that they are compared along with the keyword.
    const open = UNEVALUATED.filter((keyword) => keyword in schema && unevaluated(schema, keyword) === undefined)
    const beside = (): readonly Part[] => [
      ...this.references(schema, location),
      ...this.readCombinations(schema, location).flatMap(within),
      ...this.named(schema, 'dependentSchemas', location).values(),
    ]
    return [...uncompared, ...open.map((keyword) => condition(keyword, schema, beside()))]
  }

  private objects(schema: Json, location: SchemaLocation): ObjectPart {
    const declared = object(schema, 'properties')
    const required = readStrings(schema['required'] ?? [], 'required')
    const hasDefault = (name: string): boolean => {
      const property = declared[name]
      return typeof property === 'object' && property !== null && 'default' in property
    }
    return {
      kind: 'objects',
      limits: readLimits(schema, OF_OBJECTS),
      properties: this.named(schema, 'properties', location),
      required: new Set(required),
      defaulted: new Set(this.isExact ? [] : required.filter(hasDefault)),
      requiresUndescribed: this.isExact,
      patterns: this.named(schema, 'patternProperties', location),
      others: this.optional(schema['additionalProperties'] ?? unevaluated(schema, 'unevaluatedProperties'), location),
      ...this.dependencies(schema, location),
    }
  }

  /** Reads `dependencies`, and the two keywords that replaced it in draft 2019-09. */
  private dependencies(schema: Json, location: SchemaLocation): Pick<ObjectPart, 'needs' | 'dependents'> {
    const needs = new Map<string, ReadonlySet<string>>()
    const dependents = new Map(this.named(schema, 'dependentSchemas', location))
    for (const [name, one] of Object.entries({
      ...object(schema, 'dependentRequired'),
      ...object(schema, 'dependencies'),
    }))
      if (Array.isArray(one)) needs.set(name, new Set(readStrings(one, name)))
      else dependents.set(name, this.part({ ...location, schema: one }))
    return { needs, dependents }
  }

  /**
   * Reads the array keywords. Draft 2020-12 renamed the tuple form of `items` to `prefixItems`, and `additionalItems`
   * to `items`.
   */
  private arrays(schema: Json, location: SchemaLocation): ArrayPart {
    const { items, prefixItems } = schema
    // Validators ignore `additionalItems` unless `items` is a list.
    const additional = this.isExact && !Array.isArray(items) ? undefined : schema['additionalItems']
    const additionalItems = additional === undefined ? unevaluated(schema, 'unevaluatedItems') : additional
    const first = Array.isArray(prefixItems) ? prefixItems : Array.isArray(items) ? items : []
    const isOld = Array.isArray(items) || items === undefined
    return {
      kind: 'arrays',
      limits: readLimits(schema, OF_ARRAYS),
      unique: schema['uniqueItems'] === true,
      first: first.map((item) => this.part({ ...location, schema: item })),
      others: this.optional(isOld ? additionalItems : items, location),
      keyword: isOld || Array.isArray(prefixItems) || typeof items === 'boolean' ? 'additionalItems' : 'items',
    }
  }

  private optional(schema: unknown, location: SchemaLocation): Part {
    return schema === undefined ? ANYTHING : this.part({ ...location, schema })
  }

  private named(schema: Json, keyword: string, location: SchemaLocation): ReadonlyMap<string, Part> {
    const entries = Object.entries(object(schema, keyword))
    return new Map(entries.map(([name, one]) => [name, this.part({ ...location, schema: one })]))
  }
}

function condition(keyword: string, value: unknown, schemas: readonly Part[] = []): Part {
  return { kind: 'condition', keyword, text: sortedJson(value), schemas }
}

const UNEVALUATED = ['unevaluatedProperties', 'unevaluatedItems']

/** Keywords that apply further schemas to the same value, and so affect the `unevaluated*` keywords. */
const BESIDE = ['$ref', '$dynamicRef', ...COMBINATIONS, 'not', 'if', 'dependentSchemas', 'dependencies', 'contains']

/**
 * Returns the value of an `unevaluated*` keyword if the keyword is equivalent to `additionalProperties` or
 * `additionalItems`. That is the case unless a sibling keyword, such as `$ref` or `allOf`, applies further schemas to
 * the same value.
 */
function unevaluated(schema: Json, keyword: string): unknown {
  return BESIDE.some((other) => other in schema) ? undefined : schema[keyword]
}

/** Follows every reference that is reachable from `root`, so that errors in the referenced schemas are found too. */
export function checkReferences(root: Part): void {
  const seen = new Set<Part>()
  const open = [root]
  for (let part = open.pop(); part !== undefined; part = open.pop()) {
    if (seen.has(part)) continue
    seen.add(part)
    for (const child of within(part)) open.push(child)
  }
}

function within(part: Part): readonly Part[] {
  if (part.kind === 'reference') return [dereference(part)]
  if (part.kind === 'not') return [part.part]
  if (part.kind === 'arrays') return [...part.first, part.others]
  if (part.kind === 'objects')
    return [...part.properties.values(), ...part.patterns.values(), ...part.dependents.values(), part.others]
  return 'parts' in part ? part.parts : []
}

function text(schema: Json): StringPart {
  const { pattern } = schema
  const limits = readLimits(schema, OF_TEXT)
  return { kind: 'text', limits, pattern: typeof pattern === 'string' ? pattern : null, ...connectType(schema) }
}

function connectType(schema: Json): Pick<StringPart, 'isBytes'> {
  return schema['connect.type'] === 'bytes' ? { isBytes: true } : {}
}

/** Reads the numeric limits, including the draft 4 form in which `exclusiveMinimum: true` makes `minimum` exclusive. */
function numbers(schema: Json, whole: boolean): Omit<NumberPart, 'hasIntegers'> {
  const { minimum, maximum, exclusiveMinimum, exclusiveMaximum, multipleOf } = schema
  const limits = {
    ...schema,
    ...(exclusiveMinimum === true ? { minimum: undefined, exclusiveMinimum: minimum } : {}),
    ...(exclusiveMaximum === true ? { maximum: undefined, exclusiveMaximum: maximum } : {}),
  }
  return {
    kind: 'numbers',
    whole,
    limits: readLimits(limits, OF_NUMBERS),
    multipleOf: typeof multipleOf === 'number' ? multipleOf : null,
    ...connectType(schema),
  }
}

function readLimits(schema: Json, keywords: readonly string[]): Limits {
  const values = keywords.map((keyword) => [keyword, unwrapNumber(schema[keyword])] as const)
  return Object.fromEntries(values.filter(isLimit))
}

function isLimit(entry: readonly [string, unknown]): entry is [string, number | bigint] {
  return typeof entry[1] === 'number' || typeof entry[1] === 'bigint'
}

function list(schema: Json, keyword: string): readonly unknown[] {
  const value = schema[keyword]
  if (!Array.isArray(value)) throw new InvalidSchema(`"${keyword}" of a JSON schema must be an array`)
  return value
}

function object(schema: Json, keyword: string): Json {
  const value = schema[keyword] ?? {}
  if (typeof value !== 'object' || Array.isArray(value))
    throw new InvalidSchema(`"${keyword}" of a JSON schema must be an object`)
  return value as Json
}

function readStrings(value: unknown, keyword: string): readonly string[] {
  // Before draft 4, `required` was a boolean on the property itself.
  if (typeof value === 'boolean') return []
  if (!Array.isArray(value) || !value.every((item) => typeof item === 'string'))
    throw new InvalidSchema(`"${keyword}" of a JSON schema must be an array of names`)
  return value
}

const SINCE_2020 = ['prefixItems', '$dynamicRef']
const SINCE_2019 = [
  ...SINCE_2020,
  'unevaluatedProperties',
  'unevaluatedItems',
  'dependentRequired',
  'dependentSchemas',
  'minContains',
  'maxContains',
  '$recursiveRef',
]

/** Removes the keywords that are newer than the document's draft. The default is draft 7. */
function restrictToDraft(document: unknown, schema: object): Readonly<Record<string, unknown>> {
  const { $schema } = document as { readonly $schema?: unknown }
  const draft = typeof $schema === 'string' ? $schema : ''
  const later = draft.includes('2020-12') ? [] : draft.includes('2019-09') ? SINCE_2020 : SINCE_2019
  return Object.fromEntries(Object.entries(schema).filter(([keyword]) => !later.includes(keyword)))
}
