/**
 * A JSON schema as the comparison sees it: one part per constraint. `{ "type": "string", "enum": […] }` is a string and an enumeration, joined by
 * `allOf`, and a list of types is an `anyOf`.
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

/** `false`: no value matches. */
interface Nothing {
  readonly kind: 'nothing'
}

/** Limits by keyword, such as `maxLength`. */
export type Limits = Readonly<Record<string, number | bigint>>

export interface StringPart {
  readonly kind: 'text'
  readonly limits: Limits
  readonly pattern: string | null
}

export interface NumberPart {
  readonly kind: 'numbers'
  readonly whole: boolean
  /** Whether it overlaps with integers in a `oneOf`. For Confluent's registry `number` and `integer` are two types there. */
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
  /** The required properties that a writer may leave out: for Confluent's registry those with a default. */
  readonly defaulted: ReadonlySet<string>
  /** Whether a required property that neither schema describes is compared. Confluent's registry ignores it. */
  readonly requiresUndescribed: boolean
  readonly patterns: ReadonlyMap<string, Part>
  /** What all other properties must be. */
  readonly others: Part
  /** By the name of a property: the other properties that an object with it must have. */
  readonly needs: ReadonlyMap<string, ReadonlySet<string>>
  /** By the name of a property: the schema that an object with it must also match. */
  readonly dependents: ReadonlyMap<string, Part>
}

export interface ArrayPart {
  readonly kind: 'arrays'
  readonly limits: Limits
  readonly unique: boolean
  /** What the first elements must be, one after the other. */
  readonly first: readonly Part[]
  /** What all other elements must be. */
  readonly others: Part
  /** The keyword of `others`, for paths. */
  readonly keyword: 'items' | 'additionalItems'
}

export interface Enumeration {
  readonly kind: 'enumeration'
  readonly keyword: 'enum' | 'const'
  /** As JSON with sorted members. */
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

/** A keyword such as `if` or `format`, which is only known to be equivalent if its text and its schemas are the same. */
export interface Condition {
  readonly kind: 'condition'
  readonly keyword: string
  readonly text: string
  readonly schemas: readonly Part[]
}

export interface Reference {
  readonly kind: 'reference'
  /** Resolved lazily, because schemas may be recursive. */
  readonly target: () => Part
}

/** A reference to a schema that the registry does not have, such as a remote one. */
interface ExternalRef {
  readonly kind: 'elsewhere'
}

/** For messages. */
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
