/** A schema that another one refers to by this name, such as the path of an import, with its own references. */
export interface ResolvedReference {
  readonly name: string
  readonly schema: string
  readonly references: readonly ResolvedReference[]
}

/** A schema that can't be used. The message is for the client that sent it. */
export class InvalidSchema extends Error {
  override readonly name = 'InvalidSchema'
}

// Any client may send a schema, so these limits keep one request from blocking the node. They are far above what applications use.

/** The brokers' default maximum record size: larger schemas could not be stored. */
const MAX_CHARACTERS = 1_048_576
/** The maximum nesting depth. Parsers and comparisons recurse for each level. */
const MAX_NESTING = 500
const MAX_REFERENCES = 1000
const MAX_IN_REFERENCES = 4 * MAX_CHARACTERS

/** With its package or namespace. The registry writes this name wherever the type is used, so that long ones could make its responses very large. */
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

/** All references, each name once. Those that others need come before them. */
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
    // Added before its own references, so that the search terminates even if references form a cycle.
    found.set(reference.name, null)
    for (const needed of reference.references) add(needed, depth + 1)
    found.delete(reference.name)
    found.set(reference.name, reference)
  }
  for (const reference of references) add(reference, 1)
  return Array.from(found.values()).filter((reference) => reference !== null)
}
