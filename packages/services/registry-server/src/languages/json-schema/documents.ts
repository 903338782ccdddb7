import { allReferences, parseJson } from '@millrace/schema-model'
import { InvalidSchema, type ResolvedReference } from '../parsed-schema.ts'

/** The location of a subschema within a JSON Schema document. */
export interface SchemaLocation {
  readonly schema: unknown
  readonly document: Document
  /** The URI against which references are resolved. */
  readonly base: string
}

interface Document {
  readonly root: unknown
  readonly uri: string
  /** The subschemas that have an `$id` or `$anchor`, keyed by URI. The map is built when a reference first needs it. */
  named?: ReadonlyMap<string, SchemaLocation>
}

/** The base URI of a schema without an `$id`. It lets `a.json` and `./a.json` resolve to the same file. */
const NOWHERE = 'schema:///'

/** A schema and all that it refers to. */
export class Documents {
  readonly root: SchemaLocation
  private readonly byName = new Map<string, Document>()

  constructor(schema: unknown, references: readonly ResolvedReference[]) {
    const main = { root: schema, uri: absolute(idOf(schema) ?? '', NOWHERE) }
    this.root = { schema, document: main, base: main.uri }
    for (const { name, schema: text } of allReferences(references)) {
      const root = parseJson(text)
      const uri = absolute(name, main.uri)
      const document = { root, uri: absolute(idOf(root) ?? '', uri) }
      for (const key of [name, absolute(name, NOWHERE), uri, document.uri])
        this.byName.set(withoutFragment(key), document)
    }
    this.byName.set(withoutFragment(main.uri), main)
  }

  /** Resolves a `$ref`; null for a schema that was not provided, such as a remote one. */
  find(reference: string, from: SchemaLocation): SchemaLocation | null {
    const [file = '', fragment = ''] = reference.split('#', 2)
    const uri = withoutFragment(absolute(file, from.base))
    // A reference inside a subschema with an `$id` should be relative to that subschema. However, some schemas use
    // references that are relative to the whole document, so try both.
    const inside = indexAnchors(from.document).get(uri)
    const document = file === '' ? from.document : (this.byName.get(uri) ?? this.byName.get(file))
    const outside = document === undefined ? null : { schema: document.root, document, base: document.uri }
    const locations = [inside, outside].filter((location) => location !== undefined && location !== null)
    if (locations.length === 0) return null
    const found = locations.map((location) => resolveFragment(location, fragment)).find((part) => part !== null)
    if (found === undefined) throw new InvalidSchema(`the schema has no part ${JSON.stringify(reference)}`)
    return found
  }
}

function resolveFragment(location: SchemaLocation, fragment: string): SchemaLocation | null {
  if (fragment === '' || fragment.startsWith('/')) return atPointer(location, fragment)
  return indexAnchors(location.document).get(`${withoutFragment(location.base)}#${fragment}`) ?? null
}

export function idOf(schema: unknown): string | null {
  if (typeof schema !== 'object' || schema === null) return null
  const { $id, id } = schema as { $id?: unknown; id?: unknown }
  // Before draft 6, `$id` was called `id`. Accept `id` only if its value is a string, because it is also a common
  // property name.
  return typeof $id === 'string' ? $id : typeof id === 'string' ? id : null
}

/** The maximum length of a URI. Resolving references against a very long base URI is slow. */
const MAX_URI_LENGTH = 4000

export function absolute(reference: string, base: string): string {
  if (reference === '') return base
  const uri = URL.parse(reference, base)?.href ?? reference
  return uri.length > MAX_URI_LENGTH ? base : uri
}

function withoutFragment(uri: string): string {
  return uri.split('#', 1)[0] ?? ''
}

function atPointer(location: SchemaLocation, pointer: string): SchemaLocation | null {
  let { schema, base } = location
  for (const step of pointer.split('/').slice(1)) {
    const key = decodeStep(step).replaceAll('~1', '/').replaceAll('~0', '~')
    if (typeof schema !== 'object' || schema === null || !Object.hasOwn(schema, key)) return null
    schema = (schema as Record<string, unknown>)[key]
    base = absolute(idOf(schema) ?? '', base)
  }
  return { schema, document: location.document, base }
}

function decodeStep(step: string): string {
  try {
    return decodeURIComponent(step)
  } catch {
    return step
  }
}

function indexAnchors(document: Document): ReadonlyMap<string, SchemaLocation> {
  if (document.named !== undefined) return document.named
  const named = new Map<string, SchemaLocation>()
  const search = (schema: unknown, outer: string): void => {
    if (typeof schema !== 'object' || schema === null) return
    const id = Array.isArray(schema) ? null : idOf(schema)
    const base = id === null ? outer : absolute(id, outer)
    if (id !== null && schema !== document.root) named.set(base, { schema, document, base })
    const { $anchor, $dynamicAnchor } = schema as { readonly [keyword: string]: unknown }
    for (const anchor of [$anchor, $dynamicAnchor])
      if (typeof anchor === 'string') named.set(`${withoutFragment(base)}#${anchor}`, { schema, document, base })
    for (const part of Object.values(schema)) search(part, base)
  }
  search(document.root, document.uri)
  document.named = named
  return named
}
