import { createRequire } from 'node:module'
import type { IDescriptorProto, IFileDescriptorProto } from 'protobufjs/ext/descriptor.js'
import type * as Protobuf from 'protobufjs'
import { reason, SchemaError } from './errors.ts'
import type { Schema } from './schemas.ts'

export type Library = Omit<typeof Protobuf, 'default'>

/** Loads the library with its extension for descriptors. A bundler finds the extension only if an import names it. */
export async function loadLibrary(): Promise<Library> {
  const [{ default: protobuf }] = await Promise.all([import('protobufjs'), import('protobufjs/ext/descriptor.js')])
  return protobuf
}

/** A message as it stands in its file: the wire format counts them. */
interface Declaration {
  readonly name: string
  readonly nested: readonly Declaration[]
}

/** A .proto file with all that it imports. */
export interface ProtobufFile {
  readonly root: Protobuf.Root
  /** With a dot at the end, or empty. */
  readonly prefix: string
  readonly messages: readonly Declaration[]
}

export interface ParseOptions {
  /** Fields are called as in the schema, not `createdAt` for `created_at`. */
  readonly keepCase?: boolean
}

/** Files that clients take for granted in every registry, besides those that protobufjs has. */
const STANDARD_FILES: Readonly<Record<string, string>> = {
  'confluent/meta.proto':
    'package confluent; message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }',
  'confluent/type/decimal.proto':
    'package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }',
  'google/type/date.proto': 'package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }',
  'google/type/timeofday.proto':
    'package google.type; message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }',
}

/** Parses a schema. Google's well-known types need no reference. */
export function parseFile(protobuf: Library, schema: Schema, options: ParseOptions = {}): ProtobufFile {
  try {
    const root = new protobuf.Root()
    const file = new Files(protobuf, root, options).add(schema)
    root.resolveAll()
    return file
  } catch (error) {
    throw new SchemaError(
      `the Protobuf schema cannot be used: ${reason(error)}`,
      'Correct the schema, and give the files that it imports as `references`.',
      error,
    )
  }
}

/** The files that one schema needs, each added once. */
class Files {
  private readonly added = new Set<string>()
  private readonly protobuf: Library
  private readonly root: Protobuf.Root
  private readonly options: ParseOptions

  constructor(protobuf: Library, root: Protobuf.Root, options: ParseOptions) {
    this.protobuf = protobuf
    this.root = root
    this.options = options
  }

  add({ text, references }: Schema): ProtobufFile {
    const { protobuf, root, options } = this
    for (const { name, schema } of references) if (this.isNew(name)) this.add(schema)
    const content = isText(text) ? addText(protobuf, root, text, options) : addDescriptor(protobuf, root, text, options)
    for (const file of content.imports ?? []) this.addStandard(file)
    return { root, prefix: content.package ? `${content.package}.` : '', messages: content.messages }
  }

  private addStandard(file: string): void {
    const known = this.protobuf.common.get(file)
    const text = STANDARD_FILES[file]
    if ((known === null && text === undefined) || !this.isNew(file)) return
    if (known !== null) this.root.addJSON(known.nested ?? {})
    else this.protobuf.parse(`syntax = "proto3"; ${text}`, this.root, this.options)
  }

  private isNew(file: string): boolean {
    if (this.added.has(file)) return false
    this.added.add(file)
    return true
  }
}

interface Content {
  readonly package?: string | undefined
  readonly imports?: readonly string[] | undefined
  readonly messages: readonly Declaration[]
}

function isText(schema: string): boolean {
  return /[^\w+/=\s]/.test(schema)
}

function addText(protobuf: Library, root: Protobuf.Root, text: string, options: ParseOptions): Content {
  // Files of one package share a namespace in `root`, so that the positions are taken from the file alone.
  const alone = protobuf.parse(text, new protobuf.Root(), options)
  const declarations = ({ nestedArray }: Protobuf.NamespaceBase): Declaration[] =>
    nestedArray
      .filter((nested) => nested instanceof protobuf.Type)
      .map((type) => ({ name: type.name, nested: declarations(type) }))
  const space = alone.package === undefined ? alone.root : alone.root.lookup(alone.package)
  const messages = declarations(space as Protobuf.Namespace)
  protobuf.parse(text, root, options)
  return { package: alone.package, imports: alone.imports, messages }
}

/** Some clients register the compiled form, a `FileDescriptorProto` in Base64. */
function addDescriptor(protobuf: Library, root: Protobuf.Root, base64: string, { keepCase }: ParseOptions): Content {
  // Callers of `parseFile` may have loaded the library without the extension.
  const { descriptor } = protobuf as { readonly descriptor?: unknown }
  const { FileDescriptorProto } = (descriptor ?? createRequire(import.meta.url)('protobufjs/ext/descriptor.js')) as {
    FileDescriptorProto: Protobuf.Type
  }
  const file = FileDescriptorProto.decode(Buffer.from(base64, 'base64')) as unknown as IFileDescriptorProto
  const messages = file.messageType ?? []
  const edition = file.syntax === 'proto3' ? 'proto3' : 'proto2'
  const space = file.package ? root.define(file.package) : root
  for (const message of messages) {
    nameFields(protobuf, message, keepCase === true)
    space.add(protobuf.Type.fromDescriptor(message, edition))
  }
  for (const type of file.enumType ?? []) space.add(protobuf.Enum.fromDescriptor(type, edition))
  return { package: file.package || undefined, imports: file.dependency ?? [], messages: messages.map(declaration) }
}

/** Fields are called as in text. */
function nameFields(protobuf: Library, message: IDescriptorProto, keepCase: boolean): void {
  for (const field of message.field ?? [])
    if (keepCase) field.jsonName = field.name ?? ''
    else if (!field.jsonName) field.jsonName = protobuf.util.camelCase(field.name ?? '')
  for (const nested of message.nestedType ?? []) nameFields(protobuf, nested, keepCase)
}

function declaration({ name, nestedType }: IDescriptorProto): Declaration {
  return { name: name ?? '', nested: (nestedType ?? []).map(declaration) }
}

/** The name without the package, such as `Order.Item`; null if the file has no such message. */
export function messageAt({ messages }: ProtobufFile, indexes: readonly number[]): string | null {
  const path: string[] = []
  let level = messages
  for (const index of indexes) {
    const message = level[index]
    if (message === undefined) return null
    path.push(message.name)
    level = message.nested
  }
  return path.join('.')
}

/** Null if the file has no such message. */
export function indexesOf({ messages }: ProtobufFile, path: string): readonly number[] | null {
  const indexes: number[] = []
  let level = messages
  for (const name of path.split('.')) {
    const index = level.findIndex((message) => message.name === name)
    if (index < 0) return null
    indexes.push(index)
    level = level[index]?.nested ?? []
  }
  return indexes
}
