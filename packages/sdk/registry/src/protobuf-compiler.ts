import {
  compiledMeta,
  type Declared,
  defaultText,
  type Field,
  isScalar,
  join,
  LAST_FIELD,
  mapTypes,
  type Message,
  parseRanges,
  type Option,
  findOption,
  plainComment,
  type ProtoSchema,
  standardFile,
} from '@millrace/schema-model'
import type * as Protobuf from 'protobufjs'

type Options = Record<string, unknown>
type Compiled = Protobuf.Type | Protobuf.Enum

const ANY = 'google.protobuf.Any'

export type Library = Omit<typeof Protobuf, 'default'>

export interface ParseOptions {
  /** Keeps the declared field names, instead of converting `created_at` to `createdAt`. */
  readonly keepCase?: boolean
  /**
   * Applies proto3 rules to every file: invalid UTF-8 is an error rather than replaced, and unknown enum numbers are
   * kept rather than dropped.
   */
  readonly exact?: boolean
}

/**
 * Builds protobufjs types for a parsed file and the imported types that it uses. Types used only by services and custom
 * options may be missing, because they do not affect a record's bytes.
 */
export class ProtobufCompiler {
  private readonly protobuf: Library
  private readonly schema: ProtoSchema
  private readonly keepCase: boolean
  /** Features that take precedence over those of the schema. */
  private readonly forced: Options
  private readonly root: Protobuf.Root
  /** The compiled types, in order of first use. */
  private readonly types = new Map<Declared, Compiled>()

  constructor(protobuf: Library, schema: ProtoSchema, { keepCase = false, exact = false }: ParseOptions) {
    this.protobuf = protobuf
    this.schema = schema
    this.keepCase = keepCase
    this.forced = exact ? { utf8_validation: 'VERIFY', enum_type: 'OPEN' } : {}
    this.root = new protobuf.Root()
  }

  compile(): Protobuf.Root {
    const { schema } = this
    const extensions = Map.groupBy(schema.extensions, ({ extension, scope }) => schema.resolve(extension.name, scope))
    for (const declared of schema.own()) this.declareType(declared)
    // The map grows during this loop: compiling a field adds the field's type, which the loop then visits too.
    for (const [declared, type] of this.types) {
      if (declared.type.kind === 'enum') continue
      this.addFields(type as Protobuf.Type, declared.type, declared)
      for (const { extension, scope } of extensions.get(declared) ?? [])
        for (const field of extension.fields) (type as Protobuf.Type).add(this.extension(field, scope))
      // An `Any` can contain any message, so compile all types.
      if (declared.fullName === ANY) for (const other of schema.all()) if (!isOptions(other)) this.declareType(other)
    }
    this.root.resolveAll()
    return this.root
  }

  /** Creates a type without its fields, which are added later. */
  private declareType(declared: Declared): Compiled {
    const known = this.types.get(declared)
    if (known !== undefined) return known
    const { protobuf } = this
    const { type, file, name, fullName } = declared
    const outer = name.includes('.') ? this.schema.resolve(`.${fullName.slice(0, -type.name.length - 1)}`, '') : null
    const options = {
      features: { ...readFeatures([...(outer === null ? file.options : []), ...type.options]), ...this.forced },
      ...(findOption(type.options, 'map_entry') === 'true' && { map_entry: true }),
    }
    const compiled =
      type.kind === 'enum'
        ? new protobuf.Enum(
            type.name,
            Object.fromEntries(type.values.map((value) => [value.name, value.number])),
            options,
          )
        : new protobuf.Type(checkName(type.name), options)
    compiled.comment = docComment(type)
    Object.assign(compiled, outer === null && { _edition: file.edition ?? file.syntax ?? 'proto2' })
    const space =
      outer !== null ? this.declareType(outer) : file.package === '' ? this.root : this.root.define(file.package)
    ;(space as Protobuf.Namespace).add(compiled)
    this.types.set(declared, compiled)
    return compiled
  }

  private addFields(type: Protobuf.Type, message: Message, declared: Declared): void {
    const nameOf = this.names(message, declared)
    const before = Map.groupBy(message.oneofs, ({ after }) => after)
    const inOneofs = (at: number): readonly Field[] => before.get(at)?.flatMap(({ fields }) => fields) ?? []
    const inOrder = [
      ...message.fields.flatMap((field, at) => [...inOneofs(at), field]),
      ...inOneofs(message.fields.length),
    ]
    for (const field of inOrder) type.add(this.field(field, nameOf(field), declared.fullName))
    // Set the reserved ranges last, because protobufjs would reject adding a field with a reserved number.
    type.reserved = parseRanges(message.reserved, LAST_FIELD).map(({ start, end }) => [start, end])
    const optional = message.fields.filter(({ label }) => label === 'optional' && declared.file.syntax === 'proto3')
    for (const field of optional) type.fields[nameOf(field)]?.setOption('proto3_optional', true)
    const oneofs = [
      ...optional.map((field) => [`_${nameOf(field)}`, [field]] as const),
      ...message.oneofs.map(({ name, fields }) => [this.applyCase(name), fields] as const),
    ]
    for (const [wanted, fields] of oneofs) {
      let name = wanted
      while (type.get(name) !== null) name += '_'
      type.add(new this.protobuf.OneOf(name, fields.map(nameOf)))
    }
  }

  /**
   * Returns the function that gives fields their JavaScript names. Names that would collide, such as `a_b` and `aB`,
   * stay as declared.
   */
  private names(message: Message, { file, fullName }: Declared): (field: Field) => string {
    const { camelCase } = this.protobuf.util
    // `Value` and `Any` use the same field names as the definitions that protobufjs bundles.
    if (fullName === 'google.protobuf.Value') return ({ name }) => camelCase(name)
    if (file === standardFile('google/protobuf/any.proto')) return ({ name }) => name
    const wanted = ({ name, group, compiledName }: Field): string => {
      if (group !== null) return name.charAt(0).toLowerCase() + name.slice(1)
      return this.keepCase ? name : (compiledName ?? this.applyCase(name))
    }
    const fields = Map.groupBy(
      [message, ...message.oneofs].flatMap(({ fields }) => fields),
      wanted,
    )
    const types = new Set(message.types.map(({ name }) => name))
    return (field) =>
      fields.get(wanted(field))?.length === 1 && !types.has(wanted(field)) ? wanted(field) : field.name
  }

  private applyCase(name: string): string {
    return this.keepCase ? name : this.protobuf.util.camelCase(name)
  }

  /** Compiles a field that `extend` adds. Such a field uses its full name, such as `.shop.note`. */
  private extension(field: Field, scope: string): Protobuf.Field {
    const compiled = this.field(field, `.${join(scope, this.applyCase(field.name))}`, scope)
    compiled.setOption('features.field_presence', 'EXPLICIT')
    return Object.assign(compiled, { protoName: compiled.name, jsonName: compiled.name })
  }

  private field(field: Field, name: string, scope: string): Protobuf.Field {
    const { protobuf } = this
    const location = `the field ${join(scope, field.name)}`
    if (field.number < 1 || field.number > LAST_FIELD)
      throw new Error(`${location} has the number ${field.number}, but numbers are from 1 to ${LAST_FIELD}`)
    const [key, value = field.type] = mapTypes(field.type) ?? []
    const type = isScalar(value) ? value : this.typeName(value, scope, location)
    const options = fieldOptions(field, this.forced)
    const compiled =
      key === undefined
        ? new protobuf.Field(checkName(name), field.number, type, field.label ?? 'optional', undefined, options)
        : new protobuf.MapField(checkName(name), field.number, key, type, options)
    const jsonName = findOption(field.options, 'json_name')
    const params = Object.entries(compiledMeta(field.options)['field_meta']?.params ?? {})
    if (params.length > 0)
      compiled.setParsedOption('(confluent.field_meta)', { params: params.map(([key, value]) => ({ key, value })) }, '')
    return Object.assign(
      compiled as Protobuf.Field,
      { comment: docComment(field), protoName: field.group === null ? field.name : name },
      jsonName !== null && { jsonName },
    )
  }

  /** Resolves a type name. As in registries, the package may be omitted if only one type has that name. */
  private typeName(name: string, scope: string, location: string): string {
    const exact = this.schema.resolve(name, scope)
    const [found, other] =
      exact === null ? [...this.schema.all()].filter(({ fullName }) => fullName.endsWith(`.${name}`)) : [exact]
    if (found === undefined || other !== undefined) throw new Error(`${location} has the unknown type ${name}`)
    this.declareType(found)
    return `.${found.fullName}`
  }
}

/**
 * Whether a type comes from descriptor.proto. These types are skipped when all types are compiled for a
 * `google.protobuf.Any` field. Custom options extend them, and two files' extensions could conflict by using the same
 * field number.
 */
function isOptions({ file }: Declared): boolean {
  return file.package === 'google.protobuf' && file.syntax !== 'proto3'
}

/** Rejects the name `__proto__`, which protobufjs would silently drop. */
function checkName(name: string): string {
  if (name === '__proto__') throw new Error('the name __proto__ is not allowed')
  return name
}

function docComment({ comment }: { readonly comment: string }): string | null {
  return plainComment(comment).replaceAll(/^\/ ?/gm, '') || null
}

/** The options of a field that change how it is written or read. */
function fieldOptions({ type, options, group }: Field, forced: Options): Options {
  const packed = findOption(options, 'packed')
  const value = defaultText({ type, options })
  return {
    features: { ...readFeatures(options), ...(group !== null && { message_encoding: 'DELIMITED' }), ...forced },
    ...(packed !== null && { packed: packed === 'true' }),
    ...(value !== null && { default: parseDefault(type, value) }),
  }
}

/** Reads edition features, written either as `features.field_presence = IMPLICIT` or as `features = { … }`. */
function readFeatures(options: readonly Option[]): Options {
  const all = options.flatMap(({ name, value }): readonly Option[] => {
    if (name === 'features' && value.kind === 'message') return value.members
    return name.startsWith('features.') ? [{ name: name.slice('features.'.length), value }] : []
  })
  return Object.fromEntries(all.flatMap(({ name, value }) => (value.kind === 'word' ? [[name, value.text]] : [])))
}

function parseDefault(type: string, text: string): unknown {
  if (type === 'string' || !isScalar(type)) return text
  if (type === 'bytes') return Buffer.from(text, 'latin1')
  if (type === 'bool') return text === 'true'
  const [, sign = '', digits] = /^(-?)(0[xX][\da-fA-F]+|0[0-7]*|[1-9]\d*)$/.exec(text) ?? []
  if (digits === undefined) return type.endsWith('64') ? 0 : Number(text.replace(/inf$/, 'Infinity'))
  const decimal = sign + String(BigInt(/^0\d/.test(digits) ? `0o${digits}` : digits))
  return type.endsWith('64') ? decimal : Number(decimal)
}
