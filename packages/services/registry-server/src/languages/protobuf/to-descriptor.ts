import {
  camelCase,
  defaultText,
  entryName,
  type Enum,
  escapeText,
  type Extension,
  type Field,
  isScalar,
  join,
  LAST_FIELD,
  LAST_VALUE,
  mapTypes,
  type Message,
  notedIndex,
  parseRanges,
  findOption,
  type ProtoFile,
  type ProtoSchema,
  type ReservedInEnum,
  type Service,
} from '@millrace/schema-model'
import descriptor, {
  type IDescriptorProto,
  type IEnumDescriptorProto,
  type IFieldDescriptorProto,
} from 'protobufjs/ext/descriptor.js'
import { knownOptions } from './known-options.ts'

/**
 * Compiles the file as `protoc` does, for clients that cannot parse .proto text. Omits source positions, and all custom
 * options except Confluent's.
 */
export function serializeDescriptor(schema: ProtoSchema): string {
  const bytes = descriptor.FileDescriptorProto.encode(
    descriptor.FileDescriptorProto.fromObject(new Compiler(schema).file()),
  )
  return Buffer.from(bytes.finish()).toString('base64')
}

interface FieldWithOneof {
  readonly field: Field
  readonly oneof: { readonly oneofIndex?: number; readonly proto3Optional?: boolean }
}

class Compiler {
  private readonly schema: ProtoSchema
  private readonly isProto3: boolean

  constructor(schema: ProtoSchema) {
    this.schema = schema
    this.isProto3 = schema.file.syntax === 'proto3'
  }

  file(): object {
    const { file } = this.schema
    const positions = (kind: string): number[] =>
      file.imports.flatMap((imported, index) => (imported.kind === kind ? [index] : []))
    return {
      name: 'default',
      ...(file.package === '' ? {} : { package: file.package }),
      dependency: file.imports.map(({ path }) => path),
      publicDependency: positions('public'),
      weakDependency: positions('weak'),
      messageType: messages(file).map((message) => this.message(message, file.package)),
      enumType: enums(file).map(enumeration),
      extension: this.extensions(file.extensions, file.package),
      service: file.services.map((service) => this.service(service)),
      ...knownOptions('FileOptions', file.options),
      ...syntaxFields(file),
    }
  }

  private message(message: Message, around: string): IDescriptorProto {
    const scope = join(around, message.name)
    const fields = this.fieldsWithOneofs(message)
    const nestedType = fields.flatMap(({ field }) => this.declaredBy(field, scope))
    // Records identify their message type by index, so insert each nested message at the index that it has in the
    // producer's file.
    for (const child of messages(message))
      nestedType.splice(notedIndex(child) ?? nestedType.length, 0, this.message(child, scope))
    return {
      name: message.name,
      field: fields.map(({ field, oneof }) => ({ ...this.field(field, scope), ...oneof })),
      nestedType,
      enumType: enums(message).map(enumeration),
      extension: this.extensions(message.extensions, scope),
      extensionRange: parseRanges(message.ranges, LAST_FIELD).map(exclusive),
      oneofDecl: [
        ...message.oneofs.map(({ name, options }) => ({ name, ...knownOptions('OneofOptions', options) })),
        ...fields
          .filter(({ oneof }) => oneof.proto3Optional)
          .map(({ field: { name } }) => ({ name: name.startsWith('_') ? `X${name}` : `_${name}` })),
      ],
      reservedRange: parseRanges(message.reserved, LAST_FIELD).map(exclusive),
      reservedName: reservedNames(message.reserved),
      ...knownOptions('MessageOptions', message.options),
    }
  }

  /**
   * Pairs each field with its oneof, in the order of the canonical text. A proto3 optional field gets a synthetic
   * oneof, so that readers can tell whether it was set.
   */
  private fieldsWithOneofs({ fields, oneofs }: Message): readonly FieldWithOneof[] {
    let next = oneofs.length
    const alone = fields.map((field) => {
      const isOptional = this.isProto3 && field.label === 'optional'
      return { field, oneof: isOptional ? { oneofIndex: next++, proto3Optional: true } : {} }
    })
    const inOneofs = oneofs.flatMap(({ fields }, oneofIndex) =>
      fields.map((field) => ({ field, oneof: { oneofIndex } })),
    )
    const isGroup = ({ field }: FieldWithOneof): boolean => field.group !== null
    return [...alone.filter((entry) => !isGroup(entry)), ...inOneofs, ...alone.filter(isGroup)]
  }

  private field(field: Field, scope: string): IFieldDescriptorProto {
    const entry = mapTypes(field.type)
    const label = entry === null ? (field.label ?? 'optional') : 'repeated'
    const own = field.options.filter(({ name }) => name !== 'default' && name !== 'json_name')
    const value = defaultText(field)
    const name = field.group === null ? field.name : field.name.toLowerCase()
    return {
      name,
      number: field.number,
      label: `LABEL_${label.toUpperCase()}`,
      jsonName: findOption(field.options, 'json_name') ?? camelCase(name),
      ...(entry === null
        ? this.type(field.type, field, scope)
        : { type: 'TYPE_MESSAGE', typeName: `.${join(scope, entryName(field))}` }),
      ...(value === null ? {} : { defaultValue: formatDefault(field.type, value) }),
      ...knownOptions('FieldOptions', own),
    } as unknown as IFieldDescriptorProto
  }

  private type(type: string, { group }: Pick<Field, 'group'>, scope: string): object {
    if (isScalar(type)) return { type: `TYPE_${type.toUpperCase()}` }
    if (group !== null) return { type: 'TYPE_GROUP', typeName: `.${join(scope, type)}` }
    const found = this.schema.resolve(type, scope)
    // Omit `type` for an unresolved name, which could be either a message or an enum.
    if (found === null) return { typeName: type }
    return { type: found.type.kind === 'enum' ? 'TYPE_ENUM' : 'TYPE_MESSAGE', typeName: `.${found.fullName}` }
  }

  /** Returns the nested message that a field declares implicitly: a group's message, or a map's key-value entry. */
  private declaredBy(field: Field, scope: string): readonly IDescriptorProto[] {
    if (field.group !== null) return [this.message(field.group, scope)]
    const types = mapTypes(field.type)
    if (types === null) return []
    const fields = types.map((type, at) => ({
      name: at === 0 ? 'key' : 'value',
      number: at + 1,
      label: 'LABEL_OPTIONAL',
      jsonName: at === 0 ? 'key' : 'value',
      ...this.type(type, { group: null }, scope),
    }))
    return [
      { name: entryName(field), field: fields as unknown as IFieldDescriptorProto[], options: { mapEntry: true } },
    ]
  }

  private extensions(extensions: readonly Extension[], scope: string): IFieldDescriptorProto[] {
    return extensions.flatMap(({ name, fields }) =>
      fields.map((field) => ({ ...this.field(field, scope), extendee: this.name(name, scope) })),
    )
  }

  private name(type: string, scope: string): string {
    const found = this.schema.resolve(type, scope)
    return found === null ? type : `.${found.fullName}`
  }

  private service({ name, options, methods }: Service): object {
    const scope = this.schema.file.package
    return {
      name,
      method: methods.map((method) => ({
        name: method.name,
        inputType: this.name(method.input, scope),
        outputType: this.name(method.output, scope),
        ...(method.isInputStream ? { clientStreaming: true } : {}),
        ...(method.isOutputStream ? { serverStreaming: true } : {}),
        ...knownOptions('MethodOptions', method.options),
      })),
      ...knownOptions('ServiceOptions', options),
    }
  }
}

/** Formats a default value for a descriptor: numbers in decimal, and bytes with C escapes. */
export function formatDefault(type: string, value: string): string {
  if (type === 'bytes') return escapeText(value, /[^ -~]|["'\\]/g)
  if (type === 'float' || type === 'double') {
    const number = Number(value)
    return Object.is(number, -0) ? '-0' : Number.isFinite(number) ? String(number) : value
  }
  const [, sign = '', digits] = /^(-?)(0[xX][\da-fA-F]+|0[0-7]*|[1-9]\d*)$/.exec(value) ?? []
  if (digits === undefined || !isScalar(type) || type === 'string') return value
  return sign + String(BigInt(/^0\d/.test(digits) ? `0o${digits}` : digits))
}

function messages({ types }: Pick<ProtoFile, 'types'>): readonly Message[] {
  return types.filter((type) => type.kind === 'message')
}

function enums({ types }: Pick<ProtoFile, 'types'>): readonly Enum[] {
  return types.filter((type) => type.kind === 'enum')
}

function enumeration(type: Enum): IEnumDescriptorProto & ReservedInEnum {
  return {
    name: type.name,
    value: type.values.map(({ name, number, options }) => ({
      name,
      number,
      ...knownOptions('EnumValueOptions', options),
    })),
    reservedRange: parseRanges(type.reserved, LAST_VALUE),
    reservedName: reservedNames(type.reserved),
    ...knownOptions('EnumOptions', type.options),
  }
}

interface Range {
  readonly start: number
  readonly end: number
}

/** Converts a range of field numbers to the exclusive end that descriptors use. */
function exclusive({ start, end }: Range): Range {
  return { start, end: end + 1 }
}

function reservedNames(statements: readonly string[]): string[] {
  return statements
    .filter((statement) => !/^-?\d/.test(statement))
    .flatMap((statement) => statement.split(', ').map((name) => name.replaceAll('"', '')))
}

function syntaxFields({ syntax, edition }: ProtoFile): object {
  if (edition !== null) return { syntax: 'editions', edition: `EDITION_${edition}` }
  return syntax === 'proto3' ? { syntax } : {}
}
