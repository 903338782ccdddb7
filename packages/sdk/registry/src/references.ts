import type { ResolvedReference } from '@millrace/schema-model'
import type { Schema } from './schemas.ts'

/** The references as the parsers take them. Theirs are converted when they are asked for, because many paths may lead to the same schema. */
export function resolvedReferences({ references }: Schema): readonly ResolvedReference[] {
  return references.map(({ name, schema }) => ({
    name,
    schema: schema.text,
    get references() {
      return resolvedReferences(schema)
    },
  }))
}
