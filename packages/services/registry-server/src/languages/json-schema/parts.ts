/**
 * A JSON schema in the form used for comparison, with one part per constraint. For example,
 * `{ "type": "string", "enum": […] }` becomes an `allOf` of a string part and an enumeration part. A list of types
 * becomes an `anyOf`.
 */
export type Part =
  | Anything
  | Nothing
  | StringPart
  | NumberPart
  | Plain
  | ObjectPart
  | ArrayPart
  | Enumeration
  | Negation
  | Combination
  | Condition
  | Reference
  | ExternalRef

interface Anything {
  readonly kind: 'anything'
}

/** The schema `false`, which no value matches. */
interface Nothing {
  readonly kind: 'nothing'
}

/** Limits by keyword, such as `maxLength`. */
export type Limits = Readonly<Record<string, number | bigint>>

/** A type of a Kafka Connect converter. A decimal has `bytes` in both of its forms, a Base64 string and a number. */
interface ConnectType {
  readonly isBytes?: true
}

export interface StringPart extends ConnectType {
  readonly kind: 'text'
  readonly limits: Limits
  readonly pattern: string | null
}

export interface NumberPart extends ConnectType {
  readonly kind: 'numbers'
  readonly whole: boolean
  /**
   * Whether the type overlaps with `integer` in a `oneOf`. Confluent's registry treats `number` and `integer` as
   * disjoint there.
   */
  readonly hasIntegers: boolean
  readonly limits: Limits
  readonly multipleOf: number | null
}

interface Plain {
  readonly kind: 'boolean' | 'null'
}

export interface ObjectPart {
  readonly kind: 'objects'
  readonly limits: Limits
  readonly properties: ReadonlyMap<string, Part>
  readonly required: ReadonlySet<string>
  /**
   * Properties that are listed in `required`, but whose absence does not count as an incompatibility. Confluent's
   * registry makes this exception for properties with a default.
   */
  readonly defaulted: ReadonlySet<string>
  /** Whether to compare required properties that neither schema describes. Confluent's registry ignores them. */
  readonly requiresUndescribed: boolean
  readonly patterns: ReadonlyMap<string, Part>
  /** The schema of additional properties. */
  readonly others: Part
  /** Maps each property to the other properties that its presence makes required. */
  readonly needs: ReadonlyMap<string, ReadonlySet<string>>
  /** Maps a property to a schema that the object must match if the property is present. */
  readonly dependents: ReadonlyMap<string, Part>
}

export interface ArrayPart {
  readonly kind: 'arrays'
  readonly limits: Limits
  readonly unique: boolean
  /** The schemas of the leading elements, by position. */
  readonly first: readonly Part[]
  /** The schema of the remaining elements. */
  readonly others: Part
  /** The keyword that declared `others`, for paths in error messages. */
  readonly keyword: 'items' | 'additionalItems'
}

export interface Enumeration {
  readonly kind: 'enumeration'
  readonly keyword: 'enum' | 'const'
  /** The allowed values, each as JSON with sorted members. */
  readonly values: ReadonlySet<string>
}

interface Negation {
  readonly kind: 'not'
  readonly part: Part
}

export interface Combination {
  readonly kind: 'allOf' | 'anyOf' | 'oneOf'
  readonly parts: readonly Part[]
}

/**
 * A constraint that the comparison does not interpret, such as `if` or `format`. Two such constraints are equivalent
 * only if they have the same text and subschemas.
 */
export interface Condition {
  readonly kind: 'condition'
  readonly keyword: string
  readonly text: string
  readonly schemas: readonly Part[]
}

export interface Reference {
  readonly kind: 'reference'
  /** Returns the referenced schema. It is resolved lazily, because schemas may be recursive. */
  readonly target: () => Part
}

/** A reference to a schema that the registry does not have, such as a remote one. */
interface ExternalRef {
  readonly kind: 'elsewhere'
}

/** A readable name for each kind of part, for error messages. */
export const NAMES: Readonly<Record<Part['kind'], string>> = {
  anything: 'any value',
  nothing: 'no value at all',
  text: 'a string',
  numbers: 'a number',
  boolean: 'a boolean',
  null: 'null',
  objects: 'an object',
  arrays: 'an array',
  enumeration: 'one of certain values',
  not: 'anything but certain values',
  allOf: 'a combination of schemas',
  anyOf: 'one of several schemas',
  oneOf: 'one of several schemas',
  condition: 'what depends on a condition',
  reference: 'a reference',
  elsewhere: 'a remote schema',
}

export function isCombination(part: Part): part is Combination {
  return part.kind === 'allOf' || part.kind === 'anyOf' || part.kind === 'oneOf'
}

export const ANYTHING: Part = { kind: 'anything' }
export const NOTHING: Part = { kind: 'nothing' }

const MAX_REFERENCES_TO_REFERENCES = 100

export function dereference(part: Part): Part {
  let found = part
  for (let count = 0; found.kind === 'reference'; count++) {
    // A cycle of references imposes no constraint.
    if (count > MAX_REFERENCES_TO_REFERENCES) return ANYTHING
    found = found.target()
  }
  return found
}
