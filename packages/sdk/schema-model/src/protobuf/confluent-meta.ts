import type { Option, OptionValue } from './syntax.ts'

/**
 * The content of Confluent's `*_meta` options. The `tags` tell clients which fields to encrypt. Most clients register
 * their schemas as compiled descriptors, so these options must survive the conversion between a descriptor and .proto
 * text.
 */
interface Meta {
  readonly doc?: string
  readonly params?: Readonly<Record<string, string>>
  readonly tags?: readonly string[]
}

/** The name of Confluent's option in each kind of options message. */
export const META_NAMES = {
  FileOptions: 'file_meta',
  MessageOptions: 'message_meta',
  FieldOptions: 'field_meta',
  EnumOptions: 'enum_meta',
  EnumValueOptions: 'enum_value_meta',
} as const

/** Matches the name of a Confluent meta option, or of one of its members, in a .proto file. */
const WRITTEN = /^\(\.?confluent\.(\w+_meta)\)(?:\.(\w+))?$/

/** Converts Confluent's meta option to its compiled form. Returns an empty object if the option is absent. */
export function compiledMeta(options: readonly Option[]): Readonly<Record<string, Meta>> {
  const found = options.flatMap((option) => {
    const [, name, member] = WRITTEN.exec(option.name) ?? []
    return name === undefined ? [] : [{ name, members: findMembers(option.value, member) }]
  })
  const [first] = found
  if (first === undefined) return {}
  const valuesOf = (name: string): readonly OptionValue[] =>
    found
      .flatMap(({ members }) => members.filter((member) => member.name === name))
      .flatMap(({ value }) => (value.kind === 'list' ? value.values : [value]))
  const doc = valuesOf('doc').at(-1)
  const params = valuesOf('params').map((entry) => {
    const members = findMembers(entry)
    return ['key', 'value'].map((name) => toText(members.find((member) => member.name === name)?.value))
  })
  return {
    [first.name]: {
      ...(doc !== undefined && { doc: toText(doc) }),
      params: Object.fromEntries(params) as Readonly<Record<string, string>>,
      tags: valuesOf('tags').map(toText),
    },
  }
}

/** Converts a compiled Confluent meta option to its text form. Returns null for any other option. */
export function writtenMeta(name: string, value: unknown): Option | null {
  if (!(Object.values(META_NAMES) as readonly string[]).includes(name)) return null
  const { doc, params = {}, tags = [] } = value as Meta
  const entries = Object.entries(params).toSorted(([a], [b]) => (a < b ? -1 : 1))
  const members = [
    ...(doc === undefined ? [] : [{ name: 'doc', value: text(doc) }]),
    ...listOption(
      'params',
      entries.map(([key, value]) => message({ name: 'key', value: text(key) }, { name: 'value', value: text(value) })),
    ),
    ...listOption('tags', tags.map(text)),
  ]
  return { name: `(confluent.${name})`, value: message(...members) }
}

/** Normalizes Confluent's meta option, which can be written either as a whole or member by member. */
export function withPlainMeta(options: readonly Option[]): readonly Option[] {
  const plain = Object.entries(compiledMeta(options)).flatMap(([name, meta]) => writtenMeta(name, meta) ?? [])
  return plain.length === 0 ? options : [...options.filter(({ name }) => !WRITTEN.test(name)), ...plain]
}

function findMembers(value: OptionValue, name?: string): readonly Option[] {
  if (name !== undefined) return [{ name, value }]
  return value.kind === 'message' ? value.members : []
}

function toText(value: OptionValue | undefined): string {
  return value?.kind === 'text' || value?.kind === 'word' ? value.text : ''
}

function text(text: string): OptionValue {
  return { kind: 'text', text }
}

function message(...members: readonly Option[]): OptionValue {
  return { kind: 'message', members }
}

function listOption(name: string, values: readonly OptionValue[]): readonly Option[] {
  return values.length === 0 ? [] : [{ name, value: { kind: 'list', values } }]
}
