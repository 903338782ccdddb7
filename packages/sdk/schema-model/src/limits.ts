/** A referenced schema, with the name that refers to it (such as an import path) and its own references. */
export interface ResolvedReference {
  readonly name: string
  readonly schema: string
  readonly references: readonly ResolvedReference[]
}

/** Thrown for a schema that cannot be used. The message is returned to the client that submitted the schema. */
export class InvalidSchema extends Error {
  override readonly name = 'InvalidSchema'
}

// Limits on schemas. Any client can submit a schema, and without limits one request could block the node. Real schemas
// stay far below these values.

/** The maximum length of a schema. A longer one would exceed the brokers' default record size limit. */
const MAX_CHARACTERS = 1_048_576
/** The maximum nesting depth. Parsers and comparisons recurse for each level. */
const MAX_NESTING = 500
const MAX_REFERENCES = 1000
const MAX_IN_REFERENCES = 4 * MAX_CHARACTERS

/**
 * The maximum length of a type's fully qualified name. The registry writes out the full name wherever the type is used,
 * so very long names could make its responses huge.
 */
const MAX_IN_NAME = 1000

export function checkNameLength(fullName: string): void {
  if (fullName.length > MAX_IN_NAME)
    throw new InvalidSchema(`the name ${fullName.slice(0, 100)}… has more than ${MAX_IN_NAME} characters`)
}

export function checkLength(schema: string): void {
  if (schema.length > MAX_CHARACTERS)
    throw new InvalidSchema(`the schema has ${schema.length} characters, but at most ${MAX_CHARACTERS} are allowed`)
}

export function checkNesting(depth: number, max = MAX_NESTING): void {
  if (depth > max) throw new InvalidSchema(`the schema is nested deeper than ${max} levels`)
}

/** Returns all transitive references without duplicates, dependencies first. */
export function allReferences(references: readonly ResolvedReference[]): readonly ResolvedReference[] {
  const found = new Map<string, ResolvedReference | null>()
  let characters = 0
  const add = (reference: ResolvedReference, depth: number): void => {
    if (found.has(reference.name)) return
    if (found.size >= MAX_REFERENCES)
      throw new InvalidSchema(`the schema has more than ${MAX_REFERENCES} references, with those of its references`)
    checkNesting(depth)
    checkLength(reference.schema)
    characters += reference.schema.length
    if (characters > MAX_IN_REFERENCES)
      throw new InvalidSchema(`the references of the schema have more than ${MAX_IN_REFERENCES} characters together`)
    // Mark the reference before following its own references, so that a cycle terminates.
    found.set(reference.name, null)
    for (const needed of reference.references) add(needed, depth + 1)
    found.delete(reference.name)
    found.set(reference.name, reference)
  }
  for (const reference of references) add(reference, 1)
  return Array.from(found.values()).filter((reference) => reference !== null)
}
