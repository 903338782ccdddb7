import type { Schema as RegisteredSchema } from '@millrace/registry'
import { DataError } from './data-error.ts'
import { parseExactly } from './json-text.ts'

/** A part of a JSON schema: an object with keywords, or `true` for anything. */
export type JsonPart = Readonly<Record<string, unknown>>

/** A JSON schema with those that it refers to. */
export interface JsonDocument {
  readonly content: JsonPart
  /** By the name in `$ref`. */
  readonly references: ReadonlyMap<string, JsonDocument>
}

/** A part of a document, in which its own `$ref` are looked up. */
export interface JsonPlace {
  readonly document: JsonDocument
  readonly part: JsonPart
}

export function jsonDocument({ text, references }: RegisteredSchema): JsonDocument {
  const content: unknown = parseExactly(text)
  return {
    content: partOf(content),
    references: new Map(references.map(({ name, schema }) => [name, jsonDocument(schema)])),
  }
}

export function partOf(value: unknown): JsonPart {
  return typeof value === 'object' && value !== null && !Array.isArray(value) ? (value as JsonPart) : {}
}

/** The place that a `$ref` in a document names: another document, a part of it by its path, or by its id. */
export function resolved(document: JsonDocument, reference: string): JsonPlace {
  const [file = '', path = ''] = reference.split('#', 2)
  const target = file === '' ? document : documentNamed(document, file)
  const found =
    path === ''
      ? target?.content
      : path.startsWith('/')
        ? partAt(target?.content, path)
        : partWithId(target?.content, path)
  if (target !== undefined && found !== undefined) return { document: target, part: partOf(found) }
  throw new DataError(`the JSON schema of the record refers to "${reference}", which does not exist`)
}

function documentNamed(document: JsonDocument, name: string): JsonDocument | undefined {
  const { content, references } = document
  const base = idOf(content)
  if (name === base) return document
  const url = (one: string): string => URL.parse(one, base)?.href ?? one
  const found = references.get(name)
  if (found !== undefined) return found
  for (const [own, other] of references) if (url(own) === url(name) || idOf(other.content) === url(name)) return other
  return undefined
}

function idOf(part: JsonPart): string | undefined {
  const id = part['$id'] ?? part['id']
  return typeof id === 'string' ? id : undefined
}

function partAt(content: unknown, path: string): unknown {
  let part = content
  for (const step of path.slice(1).split('/')) {
    const name = decodeURIComponent(step).replaceAll('~1', '/').replaceAll('~0', '~')
    part = typeof part === 'object' && part !== null && Object.hasOwn(part, name) ? (part as JsonPart)[name] : undefined
  }
  return part
}

function partWithId(content: unknown, id: string): unknown {
  const open: unknown[] = [content]
  for (const part of open) {
    if (typeof part !== 'object' || part === null) continue
    const own = part as JsonPart
    if (own['$anchor'] === id || idOf(own) === `#${id}`) return part
    open.push(...Object.values(part))
  }
  return undefined
}
