import { parseJson, type Schema } from '../schemas.ts'
import {
  arrayType,
  type Body,
  type Declaration,
  type Description,
  hasReference,
  literal,
  objectType,
  pascalCase,
  type Property,
  reference,
  type TypeText,
  unionType,
} from './declarations.ts'

type Part = Readonly<Record<string, unknown>>

/** A JSON schema document with its references. */
interface Document {
  /** The name under which other schemas refer to this one, or an empty string for the root schema. */
  readonly path: string
  readonly root: unknown
  readonly schema: Schema
}

const PLAIN: Readonly<Record<string, TypeText>> = {
  null: 'null',
  boolean: 'boolean',
  string: 'string',
  number: 'number',
  // Integers that are too large for a number are decoded as bigint.
  integer: 'number | bigint',
}

/**
 * Derives TypeScript types from a JSON schema. Constraints that TypeScript cannot express give wider types, at worst
 * `unknown`.
 */
export function describeJsonSchema(schema: Schema, subject: string): Description {
  const describer = new JsonDescriber(subject)
  const root = { path: '', root: parseJson(schema), schema }
  return { type: describer.declare(root, ''), declarations: describer.declarations }
}

class JsonDescriber {
  readonly declarations = new Map<string, Declaration>()
  private readonly subject: string

  constructor(subject: string) {
    this.subject = subject
  }

  /** Declares a named type for the subschema at a JSON pointer. Returns `unknown` if there is no such subschema. */
  declare(document: Document, pointer: string): TypeText {
    const part = partAt(document.root, pointer)
    if (part === undefined) return 'unknown'
    const key = `${document.path}#${pointer}`
    if (!this.declarations.has(key)) {
      const { title, description } = Object(part) as { readonly title?: unknown; readonly description?: unknown }
      const own = typeof title === 'string' && pointer === '' ? title : (pointer.split('/').at(-1) ?? '')
      const around = document.path === '' ? this.subject : document.path.replace(/\.json$/, '')
      const isSame = pascalCase([around]) === pascalCase([own])
      const words = isSame || own === '' ? [around] : [around, unescapePointer(own)]
      const doc = typeof description === 'string' ? description : undefined
      // Register a placeholder first, because a schema may refer to itself.
      this.declarations.set(key, { words, text: '', doc })
      this.declarations.set(key, { words, ...this.bodyOf(part, document), doc })
    }
    return reference(key)
  }

  private bodyOf(part: unknown, document: Document): Body {
    const text = this.typeOf(part, document)
    if (!text.startsWith('{\n')) return { text }
    const schema = part as Part
    const properties = this.describeProperties(schema, document)
    if (objectType(properties) !== text) return { text }
    const isClosed = schema['additionalProperties'] === false && !('patternProperties' in schema)
    return { text, shape: { properties, others: isClosed ? undefined : this.otherProperties(schema, document) } }
  }

  private typeOf(part: unknown, document: Document): TypeText {
    if (part === false) return 'never'
    if (typeof part !== 'object' || part === null) return 'unknown'
    const schema = part as Part
    const all = [this.ownType(schema, document)]
    if (typeof schema['$ref'] === 'string') all.push(this.resolveRef(schema['$ref'], document))
    for (const member of toArray(schema['allOf'])) all.push(this.typeOf(member, document))
    for (const choice of [schema['anyOf'], schema['oneOf']])
      if (Array.isArray(choice)) all.push(unionType(choice.map((member) => this.typeOf(member, document))))
    return intersection(all)
  }

  private ownType(schema: Part, document: Document): TypeText {
    if ('const' in schema) return valueType(schema['const'])
    if (Array.isArray(schema['enum'])) return unionType(schema['enum'].map(valueType))
    const { type } = schema
    const names = type === undefined && ('properties' in schema || 'required' in schema) ? ['object'] : toArray(type)
    if (names.length === 0) return 'unknown'
    const types = names.map((name) => {
      if (name === 'object') return this.describeObject(schema, document)
      if (name === 'array') return this.describeArray(schema, document)
      return PLAIN[name as string] ?? 'unknown'
    })
    return unionType(schema['nullable'] === true ? [...types, 'null'] : types)
  }

  private describeObject(schema: Part, document: Document): TypeText {
    const properties = this.describeProperties(schema, document)
    if (properties.length > 0) return objectType(properties)
    const values = this.otherProperties(schema, document)
    // Use an index signature for a type that may be recursive, because TypeScript forbids recursion through `Record`.
    return hasReference(values) ? `{ [key: string]: ${values} }` : `Record<string, ${values}>`
  }

  private describeProperties(schema: Part, document: Document): readonly Property[] {
    const required = new Set(toArray(schema['required']))
    const known = Object.entries(Object(schema['properties']) as object) as [string, unknown][]
    const missing = [...required].filter((name) => !known.some(([one]) => one === name))
    return [
      ...known.map(([name, part]) => {
        const { description } = Object(part) as { readonly description?: unknown }
        const doc = typeof description === 'string' ? description : undefined
        return { name, doc, type: this.typeOf(part, document), optional: !required.has(name) }
      }),
      ...missing.map((name) => ({ name: String(name), type: 'unknown' })),
    ]
  }

  private otherProperties(schema: Part, document: Document): TypeText {
    const others = schema['additionalProperties']
    return typeof others === 'object' && !('patternProperties' in schema) ? this.typeOf(others, document) : 'unknown'
  }

  private describeArray({ items, prefixItems }: Part, document: Document): TypeText {
    // Tuples become `unknown[]`, because JSON Schema allows missing and additional elements.
    const isList = typeof items === 'object' && !Array.isArray(items) && prefixItems === undefined
    return arrayType(isList ? this.typeOf(items, document) : 'unknown')
  }

  private resolveRef(uri: string, document: Document): TypeText {
    const [name = '', pointer = ''] = uri.split('#')
    if (!/^(?:\/|$)/.test(pointer)) return 'unknown'
    const { $id } = Object(document.root) as { readonly $id?: unknown }
    if (name === '' || name === $id) return this.declare(document, pointer)
    const target = document.schema.references.find((reference) => reference.name === name)
    if (target === undefined) return 'unknown'
    return this.declare({ path: name, root: parseJson(target.schema), schema: target.schema }, pointer)
  }
}

function partAt(root: unknown, pointer: string): unknown {
  let part = root
  for (const name of pointer.split('/').slice(1)) part = (Object(part) as Part)[unescapePointer(name)]
  return part
}

function unescapePointer(name: string): string {
  const text = name.replaceAll('~1', '/').replaceAll('~0', '~')
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}

function toArray(value: unknown): readonly unknown[] {
  return value === undefined ? [] : Array.isArray(value) ? value : [value]
}

function valueType(value: unknown): TypeText {
  if (typeof value === 'string') return literal(value)
  return typeof value === 'object' && value !== null ? 'unknown' : String(value)
}

function intersection(types: readonly TypeText[]): TypeText {
  const all = [...new Set(types)].filter((type) => type !== 'unknown')
  if (all.length < 2) return all[0] ?? 'unknown'
  return all.map((type) => (type.includes(' | ') ? `(${type})` : type)).join(' & ')
}
