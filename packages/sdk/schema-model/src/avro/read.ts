import { numberOfJava, parseJson, withoutComments } from '../json-text.ts'
import { allReferences, type ResolvedReference } from '../limits.ts'
import { type KnownTypes, parseType } from './parse.ts'
import type { AvroType } from './types.ts'

/**
 * Parses a schema. Returns its type, and the full names of the types that its references declare. Throws
 * `InvalidSchema`.
 */
export function readAvro(
  schema: string,
  references: readonly ResolvedReference[],
): { readonly type: AvroType; readonly elsewhere: ReadonlySet<string> } {
  const known: KnownTypes = new Map()
  for (const reference of allReferences(references)) read(reference.schema, known)
  const elsewhere = new Set(known.keys())
  return { type: read(schema, known), elsewhere }
}

function read(schema: string, known: KnownTypes): AvroType {
  return parseType(parseJson(withoutComments(schema), numberOfJava), known)
}
