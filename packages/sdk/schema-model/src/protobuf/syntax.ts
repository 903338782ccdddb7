/** A .proto file as it is written: types keep the names that the author gave them. */
export interface ProtoFile {
  /** `proto2`, `proto3`, or null without a declaration, which means `proto2`. */
  readonly syntax: string | null
  readonly edition: string | null
  /** Empty without one. */
  readonly package: string
  readonly imports: readonly Import[]
  readonly options: readonly Option[]
  readonly types: readonly (Message | Enum)[]
  readonly extensions: readonly Extension[]
  readonly services: readonly Service[]
}

export interface Import {
  readonly path: string
  /** How it is imported: `public`, `weak`, or empty. */
  readonly kind: string
}

interface Declared {
  readonly name: string
  /** The leading comment, without its delimiters. */
  readonly comment: string
  readonly options: readonly Option[]
}

interface DeclaredType extends Declared {
  /** Whether other files may use it, from edition 2024 on. */
  readonly visibility?: 'export' | 'local'
}

export interface Message extends DeclaredType {
  readonly kind: 'message'
  /** The numbers and names of each statement: `2, 9 to 11`, `"old"`. */
  readonly reserved: readonly string[]
  /** Numbers that extensions may use, in the same form. */
  readonly ranges: readonly string[]
  /** Without those of the oneofs. */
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
  /** The name in JSON, if the file is compiled and has it. Applications know the field by it. */
  readonly compiledName?: string
}

export interface Oneof extends Declared {
  /** How many other fields of the message precede it. */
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
  /** As written: `deprecated`, `(confluent.field_meta).doc`. */
  readonly name: string
  readonly value: OptionValue
}

/** A number or name as written, a string literal, a list, or a message. */
export type OptionValue =
  | { readonly kind: 'word'; readonly text: string }
  /** `bytes` has a character for each byte, where these are not the UTF-8 of `text` or are the default of a field of bytes. */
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

/** Null without one. That of bytes has a character for each byte, which is also how registries have stored it. */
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

/** The ranges of `reserved` or `extensions`, each with its last number. `last` is what `max` means. */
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
