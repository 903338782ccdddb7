import type { Type } from 'protobufjs'
import { DATE, DECIMAL, type Field, type Schema, TIME, TIMESTAMP } from '../schema.ts'
import { avroFieldNames, avroTypeName } from './avro-names.ts'
import { DataError } from './data-error.ts'
import type { ProtobufConfig } from './protobuf-config.ts'
import { ENUM, messageType, findOneofName, TAG, TYPE, WRAPPERS } from './protobuf-names.ts'

/** A .proto file, and the full name of the message for the value. */
export interface ProtoText {
  readonly text: string
  readonly message: string
}

const TYPES: Readonly<Record<string, string>> = {
  int8: 'int32',
  int16: 'int32',
  int32: 'int32',
  int64: 'int64',
  float32: 'float',
  float64: 'double',
  boolean: 'bool',
  string: 'string',
  bytes: 'bytes',
}
const LOGICAL: Readonly<Record<string, { readonly type: string; readonly file: string }>> = {
  [DECIMAL]: { type: 'confluent.type.Decimal', file: 'confluent/type/decimal.proto' },
  [DATE]: { type: 'google.type.Date', file: 'google/type/date.proto' },
  [TIME]: { type: 'google.type.TimeOfDay', file: 'google/type/timeofday.proto' },
  [TIMESTAMP]: { type: 'google.protobuf.Timestamp', file: 'google/protobuf/timestamp.proto' },
}

/** Google's wrappers.proto, which is the schema for values that are not structs. */
const WRAPPERS_FILE = [
  'syntax = "proto3";',
  'package google.protobuf;',
  'option cc_enable_arenas = true;',
  'option csharp_namespace = "Google.Protobuf.WellKnownTypes";',
  'option go_package = "google.golang.org/protobuf/types/known/wrapperspb";',
  'option java_multiple_files = true;',
  'option java_outer_classname = "WrappersProto";',
  'option java_package = "com.google.protobuf";',
  'option objc_class_prefix = "GPB";',
  ...Object.entries(WRAPPERS).map(([type, name]) => `message ${name} { ${type} value = 1; }`),
].join('\n')

/**
 * Builds the .proto file for a Connect schema, as Confluent's converter does. `known` is the message in the subject's
 * latest version. Fields that exist in `known` keep their numbers, and the numbers of removed fields are not reused.
 */
export function buildProto(schema: Schema, options: ProtobufConfig, known: Type | null = null): ProtoText {
  if (schema.type !== 'struct') return buildWrapper(schema)
  const path = avroTypeName(schema.name ?? `${UNNAMED}1`)
  const at = path.lastIndexOf('.')
  const file = new ProtoWriter(options)
  const message = file.message(path.slice(at + 1), schema, { known, outer: null })
  const imports = [...file.imports].sort().map((name) => `import "${name}";`)
  const namespace = at < 0 ? [] : [`package ${path.slice(0, at)};`]
  return { text: ['syntax = "proto3";', ...namespace, ...imports, message].join('\n'), message: path }
}

function buildWrapper(schema: Schema): ProtoText {
  const name = schema.name !== undefined && schema.name in LOGICAL ? undefined : WRAPPERS[TYPES[schema.type] ?? '']
  if (name !== undefined) return { text: WRAPPERS_FILE, message: `google.protobuf.${name}` }
  const what = schema.name ?? schema.type
  throw new DataError(
    `ProtobufConverter cannot write a value of the type ${what} that is not in a struct. The transformation HoistField$Value puts it into one.`,
  )
}

const UNNAMED = 'ConnectDefault'

/** The message types in scope: those declared in any enclosing message. */
interface Scope {
  /** The corresponding message in the subject's latest version, if any. */
  readonly known: Type | null
  readonly outer: Scope | null
  readonly messages: Map<string, Schema>
  readonly fieldNames: ReadonlySet<string>
  readonly definitions: string[]
}

/**
 * A field of a Protobuf message. The members of a `oneof` are direct fields of the message, whereas a Connect schema
 * nests them in a separate struct.
 */
export interface Member {
  readonly name: string
  readonly schema: Schema
  readonly oneof: string | null
  /** Where the value is in the struct. */
  readonly path: readonly string[]
}

export function messageMembers({ fields = [] }: Schema): readonly Member[] {
  const names = avroFieldNames(fields)
  return fields.flatMap((field: Field, at): readonly Member[] => {
    const oneof = findOneofName(field.schema)
    const path = [field.name]
    if (oneof === null) return [{ name: names[at] ?? field.name, schema: field.schema, oneof, path }]
    return messageMembers(field.schema).map((member) => ({ ...member, oneof, path: [...path, ...member.path] }))
  })
}

class ProtoWriter {
  readonly imports = new Set<string>()
  private readonly settings: ProtobufConfig
  /** The counter for naming anonymous messages. The top-level message counts as the first. */
  private unnamed = 1

  constructor(options: ProtobufConfig) {
    this.settings = options
  }

  message(name: string, schema: Schema, enclosing: Pick<Scope, 'known' | 'outer'>): string {
    const members = messageMembers(schema)
    const numbers = assignFieldNumbers(members, enclosing.known)
    const fieldNames = new Set(members.map((member) => member.name))
    const scope: Scope = { ...enclosing, messages: new Map(), fieldNames, definitions: [] }
    const lines: string[] = []
    const oneofs = new Map<string, string[]>()
    for (const [at, member] of members.entries()) {
      const line = `${this.field(member, scope)} = ${numbers[at]}${this.options(elementSchema(member.schema))};`
      if (member.oneof === null) lines.push(line)
      else oneofs.set(member.oneof, [...(oneofs.get(member.oneof) ?? []), line])
    }
    for (const [oneof, fields] of oneofs) lines.push(`oneof ${oneof} {\n${fields.join('\n')}\n}`)
    const gone = removedNumbers(enclosing.known, new Set(numbers))
    if (gone.length > 0) lines.push(`reserved ${gone.join(', ')};`)
    return `message ${name} {\n${[...lines, ...scope.definitions].join('\n')}\n}`
  }

  private field({ name, schema, oneof }: Member, scope: Scope): string {
    if (schema.type === 'map') return `repeated ${this.entry(name, schema, scope)} ${name}`
    if (schema.type === 'array') {
      const { type } = schema.values as Schema
      if (type === 'array' || type === 'map')
        throw new DataError(`field "${name}": Protobuf has no list whose elements are of the type ${type}`)
      return `repeated ${this.fieldType(name, schema.values as Schema, scope)} ${name}`
    }
    const type = this.fieldType(name, schema, scope)
    if (schema.optional !== true || !isScalar(schema) || oneof !== null) return `${type} ${name}`
    const wrapper = this.settings['wrapper.for.nullables'] ? WRAPPERS[type] : undefined
    const hasLabel = this.settings['optional.for.nullables'] ?? scope.known?.fields[name]?.hasPresence ?? true
    if (wrapper === undefined) return `${hasLabel ? 'optional ' : ''}${type} ${name}`
    this.imports.add('google/protobuf/wrappers.proto')
    return `google.protobuf.${wrapper} ${name}`
  }

  private fieldType(field: string, schema: Schema, scope: Scope): string {
    const { type, name = '', parameters = {} } = schema
    if (type === 'struct') return this.nested(field, schema, scope)
    const logical = LOGICAL[name]
    if (logical !== undefined) {
      this.imports.add(logical.file)
      return logical.type
    }
    const symbols = Object.entries(parameters).filter(([key]) => key.startsWith(`${ENUM}.`))
    if (symbols.length > 0) return declareEnum(schema, symbols, scope)
    return parameters[TYPE] ?? (TYPES[type] as string)
  }

  /**
   * Returns the message name for a nested struct. The struct's message type is declared inside the first message that
   * has a field of that type.
   */
  private nested(field: string, schema: Schema, scope: Scope): string {
    const given = avroTypeName(schema.name ?? `${UNNAMED}${++this.unnamed}`)
    const own = given.slice(given.lastIndexOf('.') + 1)
    let name = scope.fieldNames.has(own) ? `${own}Message` : own
    for (let count = 2; ; count++) {
      const declared = findDeclared(scope, name)
      if (declared !== undefined && isSame(declared, schema)) return name
      if (declared === undefined && !scope.fieldNames.has(name)) break
      name = `${own}${count}`
    }
    scope.messages.set(name, schema)
    const before = scope.known?.fields[field]
    const known = before === undefined ? null : messageType(before)
    scope.definitions.push(this.message(name, schema, { known, outer: scope }))
    return name
  }

  /**
   * Declares the entry message for a map. A list of key-value messages has the same encoding as a Protobuf map, but
   * allows more types.
   */
  private entry(field: string, { name, keys, values }: Schema, scope: Scope): string {
    const own = name === undefined ? `${UNNAMED}${++this.unnamed}` : upperCamel(avroTypeName(name))
    const fields = [
      { name: 'key', schema: keys as Schema },
      { name: 'value', schema: values as Schema },
    ]
    return this.nested(field, { type: 'struct', name: `${own}Entry`, fields }, scope)
  }

  /** Returns the field options that preserve what the Protobuf type cannot express. */
  private options({ type, name, parameters = {} }: Schema): string {
    const params: Record<string, string | undefined> =
      name === DECIMAL
        ? { precision: parameters['connect.decimal.precision'], scale: parameters['scale'] }
        : { 'connect.type': type === 'int8' || type === 'int16' ? type : undefined }
    const given = Object.entries(params).filter(([, value]) => value !== undefined)
    if (given.length === 0) return ''
    this.imports.add('confluent/meta.proto')
    const texts = given.map(([key, value]) => `{ key: ${JSON.stringify(key)}, value: ${JSON.stringify(value)} }`)
    return ` [(confluent.field_meta) = { params: [${texts.join(', ')}] }]`
  }
}

/** Whether a single value is written without a message of its own. */
function isScalar({ type, name = '' }: Schema): boolean {
  return type !== 'struct' && LOGICAL[name] === undefined
}

/** Returns the schema that determines a field's options. For an array, that is the element schema. */
function elementSchema(schema: Schema): Schema {
  return schema.type === 'array' ? (schema.values as Schema) : schema
}

function declareEnum({ name, parameters = {} }: Schema, symbols: readonly [string, string][], scope: Scope): string {
  const full = avroTypeName(parameters[ENUM] || name || 'Enum')
  const own = full.slice(full.lastIndexOf('.') + 1)
  const type = scope.fieldNames.has(own) ? `${own}Enum` : own
  // Sort the value 0 first, because Protobuf requires an enum to start with 0, which is the default.
  const sorted = symbols.toSorted(([, a], [, b]) => Number(Number(b) === 0) - Number(Number(a) === 0))
  const values = sorted.map(([key, number]) => `${key.slice(ENUM.length + 1)} = ${Number(number)};`)
  const text = `enum ${type} {\n${values.join('\n')}\n}`
  if (!scope.definitions.includes(text)) scope.definitions.push(text)
  return type
}

function findDeclared(scope: Scope | null, name: string): Schema | undefined {
  return scope === null ? undefined : (scope.messages.get(name) ?? findDeclared(scope.outer, name))
}

/** Whether two structs can share one message. That is common, for example for a row's before and after images. */
function isSame(one: Schema, other: Schema): boolean {
  return one === other || textOf(one) === textOf(other)
}

function textOf({ fields }: Schema): string {
  return JSON.stringify(fields, (_, value: unknown) => (typeof value === 'bigint' ? String(value) : value))
}

function upperCamel(name: string): string {
  return name.replaceAll(/(?:^|[_.]+)([A-Za-z\d])/g, (_, first: string) => first.toUpperCase())
}

/**
 * Assigns Protobuf field numbers. Fields that exist in `known` keep their numbers, so that old records stay readable. A
 * new field that was converted from Protobuf gets its original number, if that is free. The remaining fields are
 * numbered in order.
 */
function assignFieldNumbers(members: readonly Member[], known: Type | null): readonly number[] {
  const reserved = new Set(known === null ? [] : reservedNumbers(known))
  const taken = new Set<number>([...(known?.fieldsArray ?? []).map(({ id }) => id), ...reserved])
  const kept = members.map(({ name }) => known?.fields[name]?.id)
  const used = new Set(kept.filter((number) => number !== undefined))
  const given = members.map(({ schema }, at) => {
    const own = kept[at]
    if (own !== undefined) return own
    const number = Number(schema.parameters?.[TAG])
    if (!Number.isInteger(number) || number < 1 || used.has(number) || reserved.has(number)) return null
    used.add(number)
    return number
  })
  let last = Math.max(0, ...taken, ...used)
  return given.map((number) => number ?? nextNumber(() => ++last))
}

/** Returns the next field number, skipping Protobuf's reserved range of 19,000 to 19,999. */
function nextNumber(next: () => number): number {
  let number = next()
  while (number >= 19_000 && number < 20_000) number = next()
  return number
}

function reservedNumbers({ reserved }: Type): readonly number[] {
  return ((reserved as Type['reserved'] | undefined) ?? []).flatMap((range) => {
    if (!Array.isArray(range)) return []
    const [first = 0, last = first] = range
    return Array.from({ length: Math.min(last - first + 1, MAX_RESERVED) }, (_, at) => first + at)
  })
}

const MAX_RESERVED = 10_000

function removedNumbers(known: Type | null, used: ReadonlySet<number>): readonly number[] {
  if (known === null) return []
  const all = new Set([...known.fieldsArray.map(({ id }) => id), ...reservedNumbers(known)])
  return [...all].filter((number) => !used.has(number)).sort((a, b) => a - b)
}
