// Generates the table in docs/reference/acls.md from the data behind `aclsFor`.
import { APPLICATION_ACLS } from '../../packages/sdk/client/src/security/application-acls.ts'
import { code, table } from './markdown.ts'

const RESOURCE_TYPES: Readonly<Record<string, string>> = {
  topic: 'Topic',
  group: 'Group',
  'transactional-id': 'Transactional ID',
}

/**
 * Renames placeholders after their CLI options: `{deadLetterTopic}` becomes `DEAD_LETTER_TOPIC`, and `{topics}` becomes
 * `TOPIC`.
 */
function withOptionNames(template: string): string {
  return template.replaceAll(/\{(\w+?)s?\}/g, (_, name: string) => name.replaceAll(/[A-Z]/g, '_$&').toUpperCase())
}

export function aclTable(): string {
  const rows = Object.entries(APPLICATION_ACLS).flatMap(([kind, { description, grants }]) =>
    grants.map(([resourceType, template, operations, purpose], at) => [
      at === 0 ? `${code(kind)}: ${description}` : '',
      resourceType === 'cluster' ? 'Cluster' : `${RESOURCE_TYPES[resourceType]} ${code(withOptionNames(template))}`,
      operations.map(code).join(', '),
      purpose,
    ]),
  )
  return table(['Kind', 'Resource', 'Operations', 'Needed for'], rows)
}
