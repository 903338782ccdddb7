import type { Schema as RegisteredSchema } from '@millrace/registry'
import { DataError } from './data-error.ts'
import { parseExactly } from './long-numbers.ts'

/** A subschema: an object with keywords, or `true`, which matches anything. */
export type Subschema = Readonly<Record<string, unknown>>

/** A JSON schema, with the documents that it references. */
export interface JsonDocument {
  readonly content: Subschema
  /** The referenced documents, keyed by their name in `$ref`. */
  readonly references: ReadonlyMap<string, JsonDocument>
}

/** A subschema, with the document against which its `$ref`s are resolved. */
export interface SchemaLocation {
  readonly document: JsonDocument
  readonly part: Subschema
}

export function jsonDocument({ text, references }: RegisteredSchema): JsonDocument {
  const content: unknown = parseExactly(text)
  return {
    content: asSubschema(content),
    references: new Map(references.map(({ name, schema }) => [name, jsonDocument(schema)])),
  }
}

export function asSubschema(value: unknown): Subschema {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as Subschema) : {}
}

/** Resolves a `$ref`, which can name another document, or a subschema by path or by ID. */
export function resolveRef(document: JsonDocument, reference: string): SchemaLocation {
  const [file = '', path = ''] = reference.split('#', 2)
  const target = file === '' ? document : findDocument(document, file)
  const found =
    path === ''
      ? target?.content
      : path.startsWith('/')
        ? findByPath(target?.content, path)
        : findById(target?.content, path)
  if (target !== undefined && found !== undefined) return { document: target, part: asSubschema(found) }
  throw new DataError(`the JSON schema of the record refers to "${reference}", which does not exist`)
}

function findDocument(document: JsonDocument, name: string): JsonDocument | undefined {
  const { content, references } = document
  const base = subschemaId(content)
  if (name === base) return document
  const url = (reference: string): string => URL.parse(reference, base)?.href ?? reference
  const found = references.get(name)
  if (found !== undefined) return found
  for (const [own, other] of references)
    if (url(own) === url(name) || subschemaId(other.content) === url(name)) return other
  return undefined
}

function subschemaId(part: Subschema): string | undefined {
  const id = part['$id'] ?? part['id']
  return typeof id === 'string' ? id : undefined
}

function findByPath(content: unknown, path: string): unknown {
  let part = content
  for (const step of path.slice(1).split('/')) {
    const name = decodeURIComponent(step).replaceAll('~1', '/').replaceAll('~0', '~')
    part =
      typeof part === 'object' && part !== null && Object.hasOwn(part, name) ? (part as Subschema)[name] : undefined
  }
  return part
}

function findById(content: unknown, id: string): unknown {
  const open: unknown[] = [content]
  for (const part of open) {
    if (typeof part !== 'object' || part === null) continue
    const own = part as Subschema
    if (own['$anchor'] === id || subschemaId(own) === `#${id}`) return part
    open.push(...Object.values(part))
  }
  return undefined
}
