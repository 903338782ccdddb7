/** The syntax tree of a .proto file. Type names appear as the author wrote them, and are not yet resolved. */
export interface ProtoFile {
  /** `proto2`, `proto3`, or null without a declaration, which means `proto2`. */
  readonly syntax: string | null
  readonly edition: string | null
  /** The package name, or an empty string if the file declares none. */
  readonly package: string
  readonly imports: readonly Import[]
  readonly options: readonly Option[]
  readonly types: readonly (Message | Enum)[]
  readonly extensions: readonly Extension[]
  readonly services: readonly Service[]
}

export interface Import {
  readonly path: string
  /** The import modifier: `public`, `weak`, or empty. */
  readonly kind: string
}

interface Declared {
  readonly name: string
  /** The leading comment, without its delimiters. */
  readonly comment: string
  readonly options: readonly Option[]
}

interface DeclaredType extends Declared {
  /** Whether other files may use the type (edition 2024 and later). */
  readonly visibility?: 'export' | 'local'
}

export interface Message extends DeclaredType {
  readonly kind: 'message'
  /** The numbers or names of each `reserved` statement, such as `2, 9 to 11` or `"old"`. */
  readonly reserved: readonly string[]
  /** The field numbers that extensions may use, in the same form as `reserved`. */
  readonly ranges: readonly string[]
  /** The fields that are not part of a oneof. */
  readonly fields: readonly Field[]
  readonly oneofs: readonly Oneof[]
  readonly types: readonly (Message | Enum)[]
  readonly extensions: readonly Extension[]
}

export interface Field extends Declared {
  readonly label: 'optional' | 'required' | 'repeated' | null
  /** A scalar, the name of a message or an enum, or `map<string, int32>`. */
  readonly type: string
  readonly number: number
  /** The content of a proto2 group, whose message is declared with the field. */
  readonly group: Message | null
  /** The field's JSON name, if a compiled file specifies it. Applications refer to the field by this name. */
  readonly compiledName?: string
}

export interface Oneof extends Declared {
  /** The number of ordinary fields that precede the oneof in its message. */
  readonly after: number
  readonly fields: readonly Field[]
}

export interface Enum extends DeclaredType {
  readonly kind: 'enum'
  readonly reserved: readonly string[]
  readonly values: readonly EnumValue[]
}

export interface EnumValue extends Declared {
  readonly number: number
}

/** Fields that are added to the message `name`. */
export interface Extension {
  readonly name: string
  readonly comment: string
  readonly fields: readonly Field[]
}

export interface Service extends Declared {
  readonly methods: readonly Method[]
}

export interface Method extends Declared {
  readonly input: string
  readonly output: string
  readonly isInputStream: boolean
  readonly isOutputStream: boolean
}

export interface Option {
  /** The option name as written, such as `deprecated` or `(confluent.field_meta).doc`. */
  readonly name: string
  readonly value: OptionValue
}

/** A number or name as written, a string literal, a list, or a message. */
export type OptionValue =
  | { readonly kind: 'word'; readonly text: string }
  /**
   * A string literal. `bytes` is its raw content, one byte per character. It is set only if that content is not the
   * UTF-8 encoding of `text`, or for the default of a Protobuf bytes field.
   */
  | { readonly kind: 'text'; readonly text: string; readonly bytes?: string }
  | { readonly kind: 'list'; readonly values: readonly OptionValue[] }
  | { readonly kind: 'message'; readonly members: readonly Option[] }

const SCALARS = new Set(
  'double float int32 int64 uint32 uint64 sint32 sint64 fixed32 fixed64 sfixed32 sfixed64 bool string bytes'.split(' '),
)

export function isScalar(type: string): boolean {
  return SCALARS.has(type)
}

export function findOption(options: readonly Option[], name: string): string | null {
  const value = options.find((option) => option.name === name)?.value
  return value?.kind === 'word' || value?.kind === 'text' ? value.text : null
}

/**
 * Returns a field's default value as text, or null if it has none. The default of a `bytes` field has one character per
 * byte, as registries store it.
 */
export function defaultText({ type, options }: Pick<Field, 'type' | 'options'>): string | null {
  const value = options.find(({ name }) => name === 'default')?.value
  if (type !== 'string' || value?.kind !== 'text' || value.bytes === undefined) return findOption(options, 'default')
  return new TextDecoder('utf-8', { ignoreBOM: true }).decode(
    Uint8Array.from(value.bytes, (byte) => byte.charCodeAt(0)),
  )
}

/** All fields of a message, with those of its oneofs. */
export function allFields({ fields, oneofs }: Message): readonly Field[] {
  return [...fields, ...oneofs.flatMap((oneof) => oneof.fields)]
}

/** The types of the key and the value of a map; null for other types. */
export function mapTypes(type: string): readonly [key: string, value: string] | null {
  const [, key, value] = /^map<(\w+), (.+)>$/.exec(type) ?? []
  return key === undefined || value === undefined ? null : [key, value]
}

/**
 * Parses the ranges of `reserved` or `extensions` statements. Both ends are inclusive. `last` is the number to use for
 * the keyword `max`.
 */
export function parseRanges(
  statements: readonly string[],
  last: number,
): { readonly start: number; readonly end: number }[] {
  return statements.flatMap((statement) =>
    Array.from(statement.matchAll(/(?:^|, )(-?\d+)(?: to (-?\d+|max))?(?=,|$)/g), ([, start, end = start]) => ({
      start: Number(start),
      end: end === 'max' ? last : Number(end),
    })),
  )
}

/** The name of a field in JSON. */
export function camelCase(name: string): string {
  return name.replaceAll(/_+([^_])?/g, (_, next: string | undefined) => next?.toUpperCase() ?? '')
}

/** The maximum nesting depth of messages. Google's compiler allows 32. */
export const MAX_MESSAGES_INSIDE = 60

/** The maximum field number and enum value: `max` in a range. */
export const LAST_FIELD = 536_870_911
export const LAST_VALUE = 2_147_483_647
