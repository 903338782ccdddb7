import type { Type } from 'protobufjs'
import type {
  IDescriptorProto,
  IEnumDescriptorProto,
  IFieldDescriptorProto,
  IFileDescriptorProto,
  IServiceDescriptorProto,
} from 'protobufjs/ext/descriptor.js'
import { checkNesting } from '../limits.ts'
import { writtenMeta } from './confluent-meta.ts'
import { withIndexes } from './message-indexes.ts'
import {
  camelCase,
  type Enum,
  type Extension,
  type Field,
  isScalar,
  LAST_FIELD,
  LAST_VALUE,
  type Message,
  MAX_MESSAGES_INSIDE,
  type Option,
  type OptionValue,
  type ProtoFile,
  type Service,
} from './syntax.ts'
import { textValue } from './tokens.ts'

/**
 * Parses a Base64-encoded file descriptor (a compiled .proto file), which some clients register instead of the .proto
 * text. Returns null if `text` is not a descriptor.
 */
export function fromBase64(text: string, descriptor: () => Type): ProtoFile | null {
  if (!/^[A-Za-z\d+/]+={0,2}$/.test(text)) return null
  try {
    const message = descriptor().decode(Buffer.from(text, 'base64'))
    const file = descriptor().toObject(message, {
      enums: String,
      longs: String,
    }) as IFileDescriptorProto
    const { messageType, enumType, extension, service, dependency } = file
    return (messageType ?? enumType ?? extension ?? service ?? dependency) === undefined ? null : toProtoFile(file)
  } catch {
    return null
  }
}

function toProtoFile(file: IFileDescriptorProto): ProtoFile {
  const { syntax } = file
  // `toObject` is configured to return enums as names.
  const edition = file.edition as unknown as string | undefined
  const publics = new Set(file.publicDependency as number[] | undefined)
  const weak = new Set(file.weakDependency as number[] | undefined)
  const kindOf = (index: number): string => (publics.has(index) ? 'public' : weak.has(index) ? 'weak' : '')
  const reader = new Reader(syntax !== 'proto3' && syntax !== 'editions')
  return {
    syntax: syntax === 'editions' ? null : (syntax ?? 'proto2'),
    edition: edition === undefined ? null : edition.replace('EDITION_', ''),
    package: file.package ?? '',
    imports: ((file.dependency ?? []) as string[]).map((path, index) => ({ path, kind: kindOf(index) })),
    options: toOptions(file.options),
    types: reader.types(file.messageType, file.enumType, 1),
    extensions: reader.extensions(file.extension),
    services: (file.service ?? []).map(toService),
  }
}

type Some<T> = readonly T[] | undefined | null

class Reader {
  /** Whether optional fields have the label `optional`, as in proto2. */
  private readonly hasLabels: boolean

  constructor(hasLabels: boolean) {
    this.hasLabels = hasLabels
  }

  types(
    messages: Some<IDescriptorProto>,
    enums: Some<IEnumDescriptorProto>,
    depth: number,
  ): readonly (Message | Enum)[] {
    checkNesting(depth, MAX_MESSAGES_INSIDE)
    return [...(messages ?? []).map((message) => this.message(message, depth)), ...(enums ?? []).map(toEnum)]
  }

  extensions(fields: Some<IFieldDescriptorProto>): readonly Extension[] {
    const byName = Map.groupBy(fields ?? [], ({ extendee }) => extendee ?? '')
    return Array.from(byName, ([name, fields]) => ({
      name,
      comment: '',
      fields: fields.map((field) => this.field(field, null)),
    }))
  }

  private message(message: IDescriptorProto, depth: number): Message {
    const types = withIndexes(this.types(message.nestedType, message.enumType, depth + 1))
    const byName = new Map(types.map((type) => [type.name, type]))
    const groups = new Set<Message | Enum>()
    const read = (field: IFieldDescriptorProto): Field => {
      const group =
        String(field.type) === 'TYPE_GROUP' ? byName.get(field.typeName?.split('.').at(-1) ?? '') : undefined
      if (group?.kind !== 'message') return this.field(field, null)
      groups.add(group)
      return this.field(field, group)
    }
    const inOneofs = new Map<number | null, IFieldDescriptorProto[]>()
    const after = new Map<number | null, number>()
    for (const field of message.field ?? []) {
      const index = field.proto3Optional === true ? null : (field.oneofIndex ?? null)
      if (!inOneofs.has(index)) {
        after.set(index, inOneofs.get(null)?.length ?? 0)
        inOneofs.set(index, [])
      }
      inOneofs.get(index)?.push(field)
    }
    const oneofs = (message.oneofDecl ?? []).map(({ name, options }, index) => ({
      name: name ?? '',
      comment: '',
      options: toOptions(options),
      fields: (inOneofs.get(index) ?? []).map(read),
      after: after.get(index) ?? 0,
    }))
    return {
      kind: 'message',
      name: message.name ?? '',
      comment: '',
      options: toOptions(message.options),
      reserved: [...formatRanges(message.reservedRange, 1, LAST_FIELD), ...quote(message.reservedName)],
      ranges: formatRanges(message.extensionRange, 1, LAST_FIELD),
      fields: (inOneofs.get(null) ?? []).map(read),
      oneofs: oneofs.filter(({ fields }) => fields.length > 0),
      types: types.filter((type) => !groups.has(type)),
      extensions: this.extensions(message.extension),
    }
  }

  private field(field: IFieldDescriptorProto, group: Message | null): Field {
    const { name = '', number = 0, oneofIndex, proto3Optional, typeName, jsonName } = field
    const label = String(field.label ?? 'LABEL_OPTIONAL')
      .replace('LABEL_', '')
      .toLowerCase() as 'optional'
    const hasLabel =
      label !== 'optional' || proto3Optional === true || (this.hasLabels && typeof oneofIndex !== 'number')
    const scalar = String(field.type).replace('TYPE_', '').toLowerCase()
    return {
      name: group?.name ?? name,
      comment: '',
      label: hasLabel ? label : null,
      type: isScalar(scalar) ? scalar : (group?.name ?? typeName ?? ''),
      number,
      options: [...ownOptions(field, scalar), ...toOptions(field.options)],
      group,
      ...(typeof jsonName === 'string' && jsonName !== '' && { compiledName: jsonName }),
    }
  }
}

/**
 * Returns a field's `default` and `json_name`, which are options in a .proto file but separate fields in a descriptor.
 */
function ownOptions({ name, defaultValue, jsonName }: IFieldDescriptorProto, scalar: string): readonly Option[] {
  const options: Option[] = []
  if (typeof defaultValue === 'string') {
    const plain: OptionValue = { kind: scalar === 'string' ? 'text' : 'word', text: defaultValue }
    options.push({ name: 'default', value: scalar === 'bytes' ? textValue([defaultValue]) : plain })
  }
  if (typeof jsonName === 'string' && jsonName !== camelCase(name ?? ''))
    options.push({ name: 'json_name', value: { kind: 'text', text: jsonName } })
  return options
}

function quote(names: Some<string>): readonly string[] {
  return (names ?? []).map((name) => JSON.stringify(name))
}

function toEnum(type: IEnumDescriptorProto & ReservedInEnum): Enum {
  return {
    kind: 'enum',
    name: type.name ?? '',
    comment: '',
    options: toOptions(type.options),
    reserved: [...formatRanges(type.reservedRange, 0, LAST_VALUE), ...quote(type.reservedName)],
    values: (type.value ?? []).map(({ name, number, options }) => ({
      name: name ?? '',
      comment: '',
      options: toOptions(options),
      number: number ?? 0,
    })),
  }
}

/** The enum descriptor fields that are missing from protobufjs's type declarations. */
export interface ReservedInEnum {
  readonly reservedRange?: readonly Range[]
  readonly reservedName?: readonly string[]
}

interface Range {
  readonly start?: number | null
  readonly end?: number | null
}

/** Formats number ranges. `excess` is 1 if `end` is exclusive, and 0 if it is inclusive. */
function formatRanges(ranges: Some<Range>, excess: number, max: number): readonly string[] {
  return (ranges ?? []).map(({ start, end }) => {
    const [first, last] = [start ?? 0, (end ?? 0) - excess]
    return first === last ? String(first) : `${first} to ${last === max ? 'max' : last}`
  })
}

function toService({ name, options, method }: IServiceDescriptorProto): Service {
  return {
    name: name ?? '',
    comment: '',
    options: toOptions(options),
    methods: (method ?? []).map((rpc) => ({
      name: rpc.name ?? '',
      comment: '',
      options: toOptions(rpc.options),
      input: rpc.inputType ?? '',
      output: rpc.outputType ?? '',
      isInputStream: rpc.clientStreaming === true,
      isOutputStream: rpc.serverStreaming === true,
    })),
  }
}

/** Options whose values are identifiers, not strings. */
const WITH_NAMES = new Set(['optimizeFor', 'ctype', 'jstype', 'retention', 'targets', 'idempotencyLevel', 'features'])

function toOptions(options: object | undefined | null, around = '', areNames = false): readonly Option[] {
  return Object.entries(options ?? {}).flatMap(([key, value]: [string, unknown]) => {
    const meta = writtenMeta(key, value)
    if (meta !== null) return [meta]
    const name = `${around}${snakeCase(key)}`
    const isName = areNames || WITH_NAMES.has(key)
    // A repeated option is written once for each value.
    if (Array.isArray(value)) return value.map((item) => ({ name, value: toOptionValue(item, isName) }))
    if (typeof value === 'object' && value !== null) return toOptions(value, `${name}.`, isName)
    return [{ name, value: toOptionValue(value, isName) }]
  })
}

function toOptionValue(value: unknown, isName: boolean): OptionValue {
  if (typeof value === 'object' && value !== null) return { kind: 'message', members: toOptions(value, '', isName) }
  return { kind: typeof value === 'string' && !isName ? 'text' : 'word', text: String(value) }
}

function snakeCase(name: string): string {
  return name.replaceAll(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`)
}
