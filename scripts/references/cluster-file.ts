// Generates the tables of keys in docs/reference/cluster-file.md from the cluster file's JSON Schema.
import { JSON_SCHEMA } from '../../packages/services/operations/src/apply/file/format.ts'
import type { JsonSchema } from '../../packages/services/operations/src/apply/file/shapes.ts'
import { code, table } from './markdown.ts'

export function clusterFileKeys(): string {
  const seen = new Set<unknown>()
  const sections = (
    path: string,
    { items, properties = {}, additionalProperties, required }: JsonSchema,
  ): readonly string[] => {
    if (items !== undefined) return sections(`${path}[]`, items)
    if (additionalProperties) return sections(`${path}.NAME`, additionalProperties)
    if (additionalProperties === undefined || seen.has(properties)) return []
    seen.add(properties)
    const keys = Object.entries(properties)
    const rows = keys.map(([key, { title = '', description }]) => [
      code(key),
      title.replace(/^a |, such as.*/g, ''),
      `${required?.includes(key) ? 'Required. ' : ''}${description}`,
    ])
    return [
      `### ${path === '' ? 'Top level' : code(path.slice(1))}`,
      table(['Key', 'Type', 'Description'], rows),
      ...keys.flatMap(([key, schema]) => sections(`${path}.${key}`, schema)),
    ]
  }
  return sections('', JSON_SCHEMA).join('\n\n')
}
