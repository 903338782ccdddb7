// Shows how a new version of a schema differs from the one before it.
import type { FieldChange } from '../types.ts'
import type { Version } from './schema-history.ts'

type Source = Pick<Version, 'type' | 'schema'>

/** Lists the parts that are added, removed or changed, each by its path. Both schemas must be valid. */
export function schemaChanges(before: Source, after: Source): readonly FieldChange[] {
  if (before.type !== after.type) return [{ name: 'type', from: before.type, to: after.type }]
  try {
    const parse = after.type === 'PROTOBUF' ? protobufStatements : JSON.parse
    return differences('schema', parse(before.schema), parse(after.schema))
  } catch {
    // Fall back to comparing the text. Registries accept Avro schemas that are not strict JSON, for example with
    // comments.
    return differences('schema.text', before.schema, after.schema)
  }
}

function differences(name: string, before: unknown, after: unknown): readonly FieldChange[] {
  const [from, to] = [partText(before), partText(after)]
  if (from === to) return []
  const [old, current] = [namedParts(before), namedParts(after)]
  if (old === null || current === null) return [{ name, from, to }]
  const keys = new Set([...old.keys(), ...current.keys()])
  return [...keys].flatMap((key) => differences(`${name}.${key}`, old.get(key), current.get(key)))
}

function partText(part: unknown): string | null {
  return typeof part === 'string' ? part : (JSON.stringify(part) ?? null)
}

/** Returns the properties of an object or the fields of an Avro record, and null for anything else. */
function namedParts(part: unknown): ReadonlyMap<string, unknown> | null {
  if (typeof part !== 'object' || part === null) return null
  if (!Array.isArray(part)) return new Map(Object.entries(part))
  const items = part as readonly ({ readonly name?: unknown } | null)[]
  return items.every((item) => typeof item?.name === 'string')
    ? new Map(items.map((item) => [String(item?.name), item]))
    : null
}

const PROTOBUF_TOKEN = /\/\/.*|\/\*[^]*?\*\/|"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'|[\w.-]+|\S/g

/**
 * Returns the text of each statement in a .proto file, keyed by a path such as `Order.id`. Comments and formatting are
 * removed.
 */
function protobufStatements(text: string): Readonly<Record<string, string>> {
  const statements = new Map<string, string>()
  const scope: string[] = []
  let words: string[] = []
  for (const [token] of text.matchAll(PROTOBUF_TOKEN)) {
    if (!/^[{};]$/.test(token)) {
      if (!/^\/[/*]/.test(token)) words.push(token)
      continue
    }
    const statement = words.join(' ')
    const name = /([\w.]+)[ )]*=/.exec(statement)?.[1] ?? (token === '{' ? words[1] : undefined) ?? statement
    if (statement !== '') statements.set([...scope, name].join('.'), statement)
    if (token === '{') scope.push(name)
    if (token === '}') scope.pop()
    words = []
  }
  return Object.fromEntries(statements)
}
