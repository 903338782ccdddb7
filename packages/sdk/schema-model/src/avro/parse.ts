import { checkNameLength, InvalidSchema } from '../limits.ts'
import {
  type AvroType,
  type Extras,
  type Field,
  fullName,
  isNamed,
  isPrimitive,
  type Name,
  type RecordType,
} from './types.ts'
import { writeType } from './write.ts'

type Json = Readonly<Record<string, unknown>>
type NamedType = Extract<AvroType, Name>
/** The types that are known so far, by full name. */
export type KnownTypes = Map<string, NamedType>

const TYPE_KEYS = ['type', 'name', 'namespace', 'doc', 'fields', 'items', 'values', 'symbols', 'size', 'aliases']
const ENUM_KEYS = [...TYPE_KEYS, 'default']
const FIELD_KEYS = ['name', 'type', 'doc', 'default', 'order', 'aliases']
const ORDERS = ['ascending', 'descending', 'ignore']
/** A valid name. It may contain any Unicode letter, as in Avro for Java. */
const NAME = /^[\p{L}_][\p{L}\p{Nd}_]*$/u

/**
 * Parses an Avro type, and adds the named types that it declares to `known`. Defaults are not validated, because
 * Confluent's registry does not validate them either.
 */
export function parseType(schema: unknown, known: KnownTypes): AvroType {
  return new Parser(known).type(schema, '', 'the schema')
}

class Parser {
  private readonly known: KnownTypes

  constructor(known: KnownTypes) {
    this.known = known
  }

  /** Parses a type. `namespace` comes from the enclosing named type, and `at` is the location for error messages. */
  type(schema: unknown, namespace: string, at: string): AvroType {
    if (typeof schema === 'string') return this.reference(schema, namespace, at)
    if (Array.isArray(schema)) return this.union(schema, namespace, at)
    if (typeof schema !== 'object' || schema === null)
      throw new InvalidSchema(`${at} must be the name of a type, an object or a list, not ${JSON.stringify(schema)}`)
    const { type } = schema as Json
    if (typeof type !== 'string') throw new InvalidSchema(`${at} has no "type" with a name`)
    return this.declaration(type, schema as Json, namespace, at)
  }

  private declaration(type: string, schema: Json, namespace: string, at: string): AvroType {
    if (type === 'record' || type === 'error') return this.record(type, schema, namespace, at)
    if (type === 'enum') return this.enumeration(schema, namespace, at)
    if (type === 'fixed') return this.fixed(schema, namespace, at)
    const extras = extraProperties(schema, TYPE_KEYS)
    if (isPrimitive(type)) return { type, extras }
    if (type === 'array')
      return { type, items: this.type(required(schema, 'items', at), namespace, `the items of ${at}`), extras }
    if (type === 'map')
      return { type, values: this.type(required(schema, 'values', at), namespace, `the values of ${at}`), extras }
    return this.reference(type, namespace, at)
  }

  private reference(text: string, namespace: string, at: string): AvroType {
    if (isPrimitive(text)) return { type: text, extras: {} }
    const known = this.known.get(fullName(parseName(text, namespace))) ?? this.known.get(text)
    if (known === undefined)
      throw new InvalidSchema(
        `${at} has the unknown type ${text}: declare it before it is used, or pass its schema in "references"`,
      )
    return known
  }

  private union(schemas: readonly unknown[], namespace: string, at: string): AvroType {
    const branches = schemas.map((schema, index) => this.type(schema, namespace, `branch ${index} of ${at}`))
    const names = new Set<string>()
    for (const branch of branches) {
      if (branch.type === 'union') throw new InvalidSchema(`${at} is a union that directly contains another union`)
      const name = isNamed(branch) ? fullName(branch) : branch.type
      if (names.has(name)) throw new InvalidSchema(`${at} is a union that has ${name} twice`)
      names.add(name)
    }
    return { type: 'union', branches }
  }

  private record(type: 'record' | 'error', schema: Json, namespace: string, at: string): AvroType {
    const named = this.named(schema, namespace, at)
    const where = `record ${fullName(named)}`
    const record: RecordType = { type, ...named, fields: [], extras: extraProperties(schema, TYPE_KEYS) }
    const before = this.add(record)
    const { fields } = schema
    if (!Array.isArray(fields)) throw new InvalidSchema(`${where} has no list of "fields"`)
    const names = new Set<string>()
    for (const [index, field] of fields.entries()) {
      const read = this.field(field, record.namespace, `field ${index} of ${where}`)
      if (names.has(read.name)) throw new InvalidSchema(`${where} has the field ${read.name} twice`)
      names.add(read.name)
      record.fields.push(read)
    }
    return this.checkRedeclaration(record, before)
  }

  private field(field: unknown, namespace: string, at: string): Field {
    if (typeof field !== 'object' || field === null) throw new InvalidSchema(`${at} is not an object`)
    const { name, doc, order = 'ascending', aliases = [], default: value } = field as Json
    if (typeof name !== 'string') throw new InvalidSchema(`${at} has no "name"`)
    checkName(name, at)
    if (typeof order !== 'string' || !ORDERS.includes(order.toLowerCase()))
      throw new InvalidSchema(`${at}, ${name}, must have one of these as "order": ${ORDERS.join(', ')}`)
    return {
      name,
      type: this.type(required(field as Json, 'type', at), namespace, `${at}, ${name},`),
      doc: toText(doc),
      default: value,
      order: order.toLowerCase(),
      aliases: texts(aliases, `the "aliases" of ${at}`),
      extras: extraProperties(field as Json, FIELD_KEYS),
    }
  }

  private enumeration(schema: Json, namespace: string, at: string): AvroType {
    const named = this.named(schema, namespace, at)
    const where = `enum ${fullName(named)}`
    const symbols = texts(required(schema, 'symbols', where), `the "symbols" of ${where}`)
    for (const symbol of symbols) checkName(symbol, `a symbol of ${where}`)
    if (new Set(symbols).size < symbols.length) throw new InvalidSchema(`${where} has a symbol twice`)
    const value = toText(schema['default'])
    if (value !== null && !symbols.includes(value))
      throw new InvalidSchema(`the default of ${where}, ${value}, is not one of its symbols`)
    const type = {
      type: 'enum',
      ...named,
      symbols,
      default: value,
      extras: extraProperties(schema, ENUM_KEYS),
    } as const
    return this.checkRedeclaration(type, this.add(type))
  }

  private fixed(schema: Json, namespace: string, at: string): AvroType {
    const named = this.named(schema, namespace, at)
    const { size } = schema
    if (!Number.isInteger(size) || (size as number) < 0)
      throw new InvalidSchema(`fixed ${fullName(named)} must have an integer as "size"`)
    const type = { type: 'fixed', ...named, size: size as number, extras: extraProperties(schema, TYPE_KEYS) } as const
    return this.checkRedeclaration(type, this.add(type))
  }

  private named(schema: Json, enclosing: string, at: string): Name & Pick<NamedType, 'doc' | 'aliases'> {
    const { name, namespace, doc, aliases = [] } = schema
    if (typeof name !== 'string') throw new InvalidSchema(`${at} has no "name"`)
    const own = parseName(name, typeof namespace === 'string' ? namespace : enclosing)
    checkName(own.name, at)
    checkNameLength(fullName(own))
    const others = texts(aliases, `the "aliases" of ${fullName(own)}`)
    return { ...own, doc: toText(doc), aliases: others.map((alias) => parseName(alias, own.namespace)) }
  }

  /** Registers a named type, and returns any type that previously had its name. */
  private add(type: NamedType): NamedType | undefined {
    const name = fullName(type)
    const before = this.known.get(name)
    this.known.set(name, type)
    return before
  }

  /**
   * Throws if a type name is declared twice with different definitions. Identical declarations are allowed, for example
   * one in a schema and one in a schema that it references.
   */
  private checkRedeclaration(type: NamedType, before: NamedType | undefined): AvroType {
    if (before === undefined) return type
    const shallow = true
    if (JSON.stringify(writeType(type, { shallow })) !== JSON.stringify(writeType(before, { shallow })))
      throw new InvalidSchema(`${fullName(type)} is declared twice, in different ways`)
    this.known.set(fullName(type), before)
    return before
  }
}

function parseName(text: string, namespace: string): Name {
  const dot = text.lastIndexOf('.')
  return dot < 0 ? { name: text, namespace } : { name: text.slice(dot + 1), namespace: text.slice(0, dot) }
}

function checkName(name: string, at: string): void {
  if (!NAME.test(name))
    throw new InvalidSchema(
      `${at} has the name ${JSON.stringify(name)}, but names consist of letters, digits and _, and don't begin with a digit`,
    )
}

function required(schema: Json, key: string, at: string): unknown {
  const value = schema[key]
  if (value === undefined) throw new InvalidSchema(`${at} has no "${key}"`)
  return value
}

function toText(value: unknown): string | null {
  return typeof value === 'string' ? value : null
}

function texts(value: unknown, at: string): readonly string[] {
  if (Array.isArray(value) && value.every((item) => typeof item === 'string')) return value
  throw new InvalidSchema(`${at} must be a list of strings`)
}

function extraProperties(schema: Json, known: readonly string[]): Extras {
  return Object.fromEntries(Object.entries(schema).filter(([key]) => !known.includes(key)))
}
