import type { ResolvedReference } from '@millrace/schema-model'
import type { Schema } from './schemas.ts'

/**
 * The references in the parsers' format. Nested ones are converted lazily, because many paths may lead to the same
 * schema.
 */
export function resolvedReferences({ references }: Schema): readonly ResolvedReference[] {
  return references.map(({ name, schema }) => ({
    name,
    schema: schema.text,
    get references() {
      return resolvedReferences(schema)
    },
  }))
}
