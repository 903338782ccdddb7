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

/** A schema of this document without the keywords of later drafts. A document that names no draft is of draft 7. */
export function inDraftOf(document: unknown, schema: object): Readonly<Record<string, unknown>> {
  const { $schema } = document as { readonly $schema?: unknown }
  const draft = typeof $schema === 'string' ? $schema : ''
  const later = draft.includes('2020-12') ? [] : draft.includes('2019-09') ? SINCE_2020 : SINCE_2019
  return Object.fromEntries(Object.entries(schema).filter(([keyword]) => !later.includes(keyword)))
}
