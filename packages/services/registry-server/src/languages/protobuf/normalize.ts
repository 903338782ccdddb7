import {
  camelCase,
  type Enum,
  type Extension,
  type Field,
  isScalar,
  join,
  mapTypes,
  type Message,
  type Option,
  type OptionValue,
  type ProtoFile,
  type ProtoSchema,
  withPlainMeta,
} from '@millrace/schema-model'
import { formatDefault } from './to-descriptor.ts'

/**
 * Normalizes a file: drops comments, sorts fields, options and imports, and fully qualifies type names. Messages keep
 * their order, because records refer to them by index.
 */
export function normalizeFile(schema: ProtoSchema): ProtoFile {
  const { file } = schema
  const normalizer = new Normalizer(schema)
  return {
    ...file,
    syntax: file.syntax === 'proto2' ? null : file.syntax,
    imports: file.imports.toSorted((a, b) => (a.path < b.path ? -1 : 1)),
    options: sortOptions(file.options),
    types: messagesFirst(file.types).map((type) => normalizer.type(type, file.package)),
    extensions: file.extensions.map((extension) => normalizer.extension(extension, file.package)),
    services: file.services.map((service) => ({
      ...service,
      comment: '',
      options: sortOptions(service.options),
      methods: service.methods.map((method) => ({
        ...method,
        comment: '',
        options: sortOptions(method.options),
        input: normalizer.name(method.input, file.package),
        output: normalizer.name(method.output, file.package),
      })),
    })),
  }
}

/** Removes extensions and the options that they add, for clients that cannot read them. */
export function withoutExtensions(file: ProtoFile): ProtoFile {
  return without(file) as ProtoFile
}

function without(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(without)
  if (typeof part !== 'object' || part === null) return part
  const entries = Object.entries(part).map(([key, value]: [string, unknown]) => {
    if (key === 'extensions') return [key, []]
    if (key === 'options') return [key, (value as readonly Option[]).filter(({ name }) => !name.includes('('))]
    return [key, without(value)]
  })
  return Object.fromEntries(entries)
}

class Normalizer {
  private readonly schema: ProtoSchema

  constructor(schema: ProtoSchema) {
    this.schema = schema
  }

  type(type: Message | Enum, scope: string): Message | Enum {
    if (type.kind === 'message') return this.message(type, scope)
    const values = type.values.map((value) => ({ ...value, comment: '', options: sortOptions(value.options) }))
    return { ...type, comment: '', options: sortOptions(type.options), reserved: sortedRanges(type.reserved), values }
  }

  extension(extension: Extension, scope: string): Extension {
    return { name: this.name(extension.name, scope), comment: '', fields: this.fields(extension.fields, scope) }
  }

  name(type: string, scope: string): string {
    const found = isScalar(type) ? null : this.schema.resolve(type, scope)
    return found === null ? type : `.${found.fullName}`
  }

  private message(message: Message, around: string): Message {
    const scope = join(around, message.name)
    return {
      ...message,
      comment: '',
      options: sortOptions(message.options),
      fields: this.fields(message.fields, scope),
      oneofs: message.oneofs
        .map((oneof) => ({
          ...oneof,
          comment: '',
          options: sortOptions(oneof.options),
          fields: this.fields(oneof.fields, scope),
        }))
        .toSorted((a, b) => (a.fields[0]?.number ?? 0) - (b.fields[0]?.number ?? 0)),
      types: messagesFirst(message.types).map((type) => this.type(type, scope)),
      reserved: sortedRanges(message.reserved),
      ranges: sortedRanges(message.ranges),
      extensions: message.extensions.map((extension) => this.extension(extension, scope)),
    }
  }

  private fields(fields: readonly Field[], scope: string): readonly Field[] {
    return fields.map((field) => this.field(field, scope)).toSorted((a, b) => a.number - b.number)
  }

  private field(field: Field, scope: string): Field {
    const options = field.options
      .filter(
        ({ name, value }) => name !== 'json_name' || value.kind !== 'text' || value.text !== camelCase(field.name),
      )
      .map((option) => (option.name === 'default' ? decimalDefault(field.type, option) : option))
    const common = { ...field, comment: '', options: sortOptions(options) }
    if (field.group !== null) return { ...common, group: this.message(field.group, scope) }
    const entry = mapTypes(field.type)
    const type = entry === null ? this.name(field.type, scope) : `map<${entry[0]}, ${this.name(entry[1], scope)}>`
    return { ...common, type }
  }
}

function decimalDefault(type: string, { name, value }: Option): Option {
  return { name, value: value.kind === 'word' ? { kind: 'word', text: formatDefault(type, value.text) } : value }
}

function messagesFirst(types: readonly (Message | Enum)[]): readonly (Message | Enum)[] {
  return types.toSorted((a, b) => Number(a.kind === 'enum') - Number(b.kind === 'enum'))
}

/**
 * Splits statements that list several ranges or names, such as `reserved 1, 5 to 7`, into their individual items, and
 * sorts the items.
 */
function sortedRanges(statements: readonly string[]): readonly string[] {
  const ranges = statements.flatMap((statement) => statement.split(', '))
  return ranges.toSorted((a, b) => Number.parseInt(a) - Number.parseInt(b) || (a < b ? -1 : 1))
}

function sortOptions(options: readonly Option[]): readonly Option[] {
  return withPlainMeta(options)
    .map(({ name, value }) => ({ name, value: sortedValue(value) }))
    .toSorted((a, b) => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0))
}

function sortedValue(value: OptionValue): OptionValue {
  if (value.kind === 'message') return { ...value, members: sortOptions(value.members) }
  return value.kind === 'list' ? { ...value, values: value.values.map(sortedValue) } : value
}
