import { getOrInsert } from '@millrace/base'
import type { RecordHeader } from '@millrace/client'
import type { Schema as RegisteredSchema } from '@millrace/registry'
import {
  framed,
  indexesOf,
  indexesOfRecord,
  messageAt,
  type MessageFinder,
  messageFinder,
  parseProtobuf,
  PREFIX_BYTES,
  type ProtobufFile,
  type SchemaKey,
  writeMessageIndexes,
  writePrefix,
} from '@millrace/registry/internal'
import type Protobuf from 'protobufjs'
import { type Data, isNull, NOTHING } from '../record.ts'
import type { Schema } from '../schema.ts'
import { type Converter, type Encoded } from './converter.ts'
import { DataError } from './data-error.ts'
import type { ProtobufConfig } from './protobuf-config.ts'
import { type Reader, rootReader } from './protobuf-reader.ts'
import { buildProto, type ProtoText } from './protobuf-schema.ts'
import { messageWriter } from './protobuf-writer.ts'
import { type ConvertedKey, inferSchema, SchemaIds, type WrittenSchema } from './schema-ids.ts'
import { SchemaCache } from './schema-cache.ts'

type Library = typeof Protobuf
type Encode = (value: unknown) => Uint8Array

interface Decoder extends Reader {
  readonly type: Protobuf.Type
}

/** A registered .proto file, with a cache of decoders for its messages, keyed by message name. */
interface ParsedFile {
  readonly file: ProtobufFile
  readonly find: MessageFinder
  readonly decoders: Map<string, Decoder>
}

/** A converter that is compatible with Confluent's `ProtobufConverter`, and keeps its schemas in a schema registry. */
export class ProtobufConverter implements Converter {
  private readonly ids: SchemaIds
  private readonly config: ProtobufConfig
  private readonly encoders = new SchemaCache<Encode>()
  private readonly files = new Map<SchemaKey, ParsedFile>()

  constructor(config: ProtobufConfig, part: ConvertedKey) {
    this.config = config
    this.ids = new SchemaIds(config, part)
  }

  async encode(topic: string, data: Data): Promise<Encoded> {
    if (isNull(data)) return null
    const { schema, value } = data
    const known = schema ?? inferSchema(value)
    if (known === null)
      throw new DataError('ProtobufConverter needs a schema for structs, maps and lists. JsonConverter does not.')
    const encode = await this.encoders.load(known, topic, () => this.encoder(known, topic))
    return encode(value)
  }

  async decode(_topic: string, bytes: Uint8Array | null, headers: readonly RecordHeader[] = []): Promise<Data> {
    if (bytes === null) return NOTHING
    const { key: id, bytes: buffer } = framed(bytes, { part: this.ids.part, headers })
    const file = this.files.get(id) ?? (await this.file(id))
    this.files.set(id, file)
    const { indexes, end } = indexesOfRecord(file.file, buffer)
    const path = file.find(indexes, buffer.subarray(end))
    const decoder = getOrInsert(file.decoders, path, () => this.decoder(file.file, path))
    return { schema: decoder.schema, value: decoder.read(decoder.type.decode(buffer.subarray(end))) }
  }

  private async file(id: SchemaKey): Promise<ParsedFile> {
    const protobuf = await loadLibrary()
    const file = parseFile(protobuf, await this.ids.registry.admin.schemaWithId(id))
    return { file, find: messageFinder(protobuf, file), decoders: new Map() }
  }

  private decoder(file: ProtobufFile, path: string): Decoder {
    const type = file.root.lookupType(file.prefix + path)
    return { type, ...rootReader(type, this.config) }
  }

  private async encoder(schema: Schema, topic: string): Promise<Encode> {
    const protobuf = await loadLibrary()
    const proto = buildProto(schema, this.config)
    const subject = this.ids.subject(topic, proto.message)
    const written = (await this.ids.configuredSchema(subject)) ?? (await this.register(subject, schema, proto))
    const file = parseFile(protobuf, written.schema)
    const path = messagePath(file, proto.message)
    const type = file.root.lookupType(file.prefix + path)
    const prefix = Buffer.concat([Buffer.alloc(PREFIX_BYTES), writeMessageIndexes(indexesOf(file, path) ?? [0])])
    writePrefix(prefix, written.id)
    const isValue = schema.type !== 'struct'
    const wrapped: Schema = isValue ? { type: 'struct', fields: [{ name: 'value', schema }] } : schema
    const write = messageWriter(wrapped, type, {
      nullIsDefault: !this.config['ignore.default.for.nullables'],
      zeroForNulls: this.config['optional.for.nullables'] === false,
      zeroForNullElements: this.config['zero.for.null.elements'],
    })
    return (value) => type.encode(write(isValue ? { value } : value), protobuf.Writer.create().raw(prefix)).finish()
  }

  /** Registers a schema. Fields that exist in the subject's latest version keep their numbers. */
  private async register(subject: string, schema: Schema, plain: ProtoText): Promise<WrittenSchema> {
    const latest = schema.type === 'struct' ? await this.ids.latest(subject) : null
    const isKnown = latest === null || (await this.ids.has(subject, { type: 'PROTOBUF', schema: plain.text }))
    const proto = isKnown ? plain : buildProto(schema, this.config, await findMessage(latest.schema, plain.message))
    return this.ids.register(subject, { type: 'PROTOBUF', schema: proto.text })
  }
}

async function loadLibrary(): Promise<Library> {
  return (await import('protobufjs')).default
}

function parseFile(protobuf: Library, schema: RegisteredSchema): ProtobufFile {
  if (schema.type === 'PROTOBUF') return parseProtobuf(protobuf, schema, { keepCase: true })
  throw new DataError(`the registered schema has the type ${schema.type}, not PROTOBUF`)
}

/** Returns the path of the named message, or of the file's first message if the name is not found. */
function messagePath(file: ProtobufFile, message: string): string {
  const path = message.startsWith(file.prefix) ? message.slice(file.prefix.length) : message
  const found = indexesOf(file, path) === null ? messageAt(file, [0]) : path
  if (found === null) throw new DataError('the registered schema has no message')
  return found
}

async function findMessage(schema: RegisteredSchema, message: string): Promise<Protobuf.Type | null> {
  if (schema.type !== 'PROTOBUF') return null
  const file = parseFile(await loadLibrary(), schema)
  return file.root.lookupType(file.prefix + messagePath(file, message))
}
