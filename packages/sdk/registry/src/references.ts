import type { ResolvedReference } from '@millrace/schema-model'
import type { Schema } from './schemas.ts'

/**
 * Converts a schema's references to the form that the schema parsers expect. Nested references are converted lazily,
 * because eager conversion would repeat a shared schema once for every path that leads to it.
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
