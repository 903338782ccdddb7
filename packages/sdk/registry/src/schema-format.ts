import { getOrInsert } from '@millrace/base'
import { hash } from 'node:crypto'
import type { Format, FormatContext, ReaderSchema } from '@millrace/client'
import {
  acrossLanguages,
  type Conversion,
  converter,
  type Definition,
  definitionText,
  parseDefinition,
} from './conversion.ts'
import { SchemaError } from './errors.ts'
import { stringifyExactly } from './exact-json.ts'
import { LoadingCache } from './loading-cache.ts'
import type { NewSchema, Schema, SchemaReference, Schemas, SchemaType } from './schemas.ts'
import { framed, SCHEMA_HEADERS, type SchemaKey, schemaKeyOf } from './wire-format.ts'

/**
 * How a schema's subject is named: `topic` gives `orders-value`, `record` gives `shop.Order`, and `topic-record` gives
 * `orders-shop.Order`. A function may return any name. If the name starts with a schema context such as `:.eu:`, IDs
 * are looked up in that context.
 */
export type SubjectNameStrategy =
  | 'topic'
  | 'record'
  | 'topic-record'
  | ((context: FormatContext, recordName: string | null) => string)

export interface SchemaFormatOptions {
  /**
   * The schema that a producer writes with, or that a consumer reads into. By default, a producer fetches the subject's
   * latest schema when it sends its first record, and a consumer uses each record's own schema.
   */
  readonly schema?: string | object
  /** Schemas that `schema` uses. */
  readonly references?: readonly SchemaReference[]
  /** Whether a producer may register `schema`. With `false` it must be registered already. Default true. */
  readonly register?: boolean
  /** Write with the registered schema that has this id. */
  readonly id?: number
  /** How the subject of the schema is named. Default: the strategy passed to `schemaRegistry`. */
  readonly subjectNameStrategy?: SubjectNameStrategy
}

/** Encodes a key or value, including its schema ID prefix. */
export type Encoder<T> = (value: T) => Uint8Array
/** Decodes a key or value, given its bytes including the schema ID prefix. */
export type Decoder<T> = (bytes: Buffer) => T

/** The implementation of one schema language: Avro, Protobuf or JSON Schema. */
export interface SchemaLanguage<T> {
  /** Returns the full name of the schema's top-level type, which subject name strategies use. */
  recordName(schema: Schema): string | null
  encoder(schema: Schema, id: number, part?: FormatContext['part']): Encoder<T>
  /**
   * Builds a decoder for the `writer` schema. `reader` is the schema that the application expects, if it specified one.
   * See `FormatContext.isOwn` for the option.
   */
  decoder(writer: Schema, reader: Schema | null, options?: { readonly isOwn: boolean }): Decoder<T>
  /** Builds `ReaderSchema.resolve`. Only schema languages with default values implement this. */
  resolver?(reader: Schema): ReaderSchema['resolve']
  /** Builds the conversion of stored values. All schemas are of this language, and `history` has every known one. */
  conversion?(writer: Definition, reader: Schema, history: readonly Schema[]): Conversion
}

const NAMES: Readonly<Record<SchemaType, string>> = {
  AVRO: 'Avro, registry.avro()',
  PROTOBUF: 'Protobuf, registry.protobuf()',
  JSON: 'JSON Schema, registry.json()',
}

/** The default context, for applications that call `decode` without one. */
const NO_HEADERS: FormatContext = { topic: '', part: 'value' }

/** A client `Format` backed by a schema registry. Encoders and decoders are compiled once per schema. */
export class SchemaFormat<T> implements Format<T> {
  readonly describedBy = SCHEMA_HEADERS
  readonly schemaIds: NonNullable<Format<T>['schemaIds']> = {
    of: (bytes, context) => {
      const id = schemaKeyOf(bytes, { part: context.part })
      return typeof id === 'number' && id === schemaKeyOf(bytes, context) ? id : null
    },
    encoder: async (id, context) => {
      const schema = await this.schemas.withId(id, await this.subjectOfIds(context))
      this.checkType(id, schema)
      return (await this.loadLanguage(schema.type)).encoder(schema, id) as Encoder<unknown>
    },
  }
  private readonly schemas: Schemas
  private readonly type: SchemaType | null
  private readonly options: SchemaFormatOptions
  private readonly loadLanguage: (type: SchemaType) => Promise<SchemaLanguage<T>>
  private reader: ReaderSchema | undefined
  private readonly encoders = {
    key: new LoadingCache<string, Encoder<T>>(),
    value: new LoadingCache<string, Encoder<T>>(),
  }
  private readonly decoders = new LoadingCache<SchemaKey, Decoder<T>>()
  /**
   * A decoder cache for each topic. A custom subject name strategy can put topics into different schema contexts, in
   * which the same ID means different schemas. An application's own topics need other decoders too.
   */
  private readonly decodersOfTopics = {
    key: new Map<string, LoadingCache<SchemaKey, Decoder<T>>>(),
    value: new Map<string, LoadingCache<SchemaKey, Decoder<T>>>(),
  }

  /** If `type` is null, each record may use a different schema language. */
  constructor(
    schemas: Schemas,
    type: SchemaType | null,
    options: SchemaFormatOptions,
    loadLanguage: (type: SchemaType) => Promise<SchemaLanguage<T>>,
  ) {
    this.schemas = schemas
    this.type = type
    this.options = options
    this.loadLanguage = loadLanguage
  }

  get readerSchema(): ReaderSchema | undefined {
    const { given } = this
    return given === null ? undefined : (this.reader ??= this.newReader(given))
  }

  prepareEncode(_value: T, context: FormatContext): Promise<void> | undefined {
    const encoders = this.encoders[context.part]
    if (encoders.get(context.topic) !== undefined) return undefined
    return settled(encoders.load(context.topic, () => this.newEncoder(context)))
  }

  encode(value: T, { topic, part }: FormatContext): Uint8Array {
    const encoder = this.encoders[part].get(topic)
    if (encoder === undefined) throw notLoaded(`the schema of the ${part}s of ${topic}`, 'prepareEncode')
    return encoder(value)
  }

  prepareDecode(bytes: Uint8Array, context: FormatContext = NO_HEADERS): Promise<void> | undefined {
    const key = schemaKeyOf(bytes, context)
    // A record without a schema ID needs no loading. `decode` reports the error for it.
    const decoders = this.decoderCache(context)
    if (key === null || decoders.get(key) !== undefined) return undefined
    return settled(decoders.load(key, () => this.newDecoder(key, context)))
  }

  decode(given: Uint8Array, context: FormatContext = NO_HEADERS): T {
    const { key, bytes } = framed(given, context)
    const decoder = this.decoderCache(context).get(key)
    if (decoder === undefined) throw notLoaded(`schema ${key}`, 'prepareDecode')
    return decoder(bytes)
  }

  private decoderCache({ topic, part, isOwn }: FormatContext): LoadingCache<SchemaKey, Decoder<T>> {
    if (typeof this.options.subjectNameStrategy !== 'function' && isOwn !== true) return this.decoders
    return getOrInsert(this.decodersOfTopics[part], topic, () => new LoadingCache<SchemaKey, Decoder<T>>())
  }

  private newReader(given: NewSchema): ReaderSchema {
    const { schema, references = [] } = given
    const { dates = true, message = '' } = this.options as { readonly dates?: boolean; readonly message?: string }
    const text = (typeof schema === 'string' ? schema : stringifyExactly(schema)).replaceAll(/\s/g, '')
    let loaded: { schema: Schema; language: SchemaLanguage<T>; definition: string } | undefined
    let resolver: ReaderSchema['resolve'] | undefined
    let validate: Encoder<T> | undefined
    const resolve: ReaderSchema['resolve'] = (value, options) =>
      resolver === undefined ? value : resolver(value, options)
    return {
      id: hash('sha256', JSON.stringify([text, references, dates, message]), 'base64url').slice(0, 10),
      load: async (context) => {
        if (loaded !== undefined) return
        const reader = await this.schemas.resolve(given, await this.subjectOfIds(context))
        const language = await this.loadLanguage(given.type)
        const definition = definitionText({ schema: reader, dates, message: message || undefined })
        resolver ??= language.resolver?.(reader)
        loaded ??= { schema: reader, language, definition }
      },
      resolve,
      get definition() {
        return loaded?.definition
      },
      converter: (definition, history = []) => {
        if (loaded === undefined) throw notLoaded('the reader schema', 'load')
        const { schema: reader, language } = loaded
        const writer = parseDefinition(definition)
        const versions = history.map((other) => parseDefinition(other).schema).filter(({ type }) => type === given.type)
        const own = writer.schema.type === given.type ? language.conversion?.(writer, reader, versions) : undefined
        return converter(own ?? acrossLanguages(resolve), (value) =>
          (validate ??= language.encoder(reader, 1))(value as T),
        )
      },
    }
  }

  private async newEncoder(context: FormatContext): Promise<Encoder<T>> {
    const { id, schema } = await this.schemaToWrite(context)
    this.checkType(id, schema)
    return (await this.loadLanguage(schema.type)).encoder(schema, id, context.part)
  }

  private async newDecoder(id: SchemaKey, context: FormatContext): Promise<Decoder<T>> {
    const subject = await this.subjectOfIds(context)
    const [writer, reader] = await Promise.all([
      this.schemas.withId(id, subject),
      this.given === null ? null : this.schemas.resolve(this.given, subject),
    ])
    this.checkType(id, writer)
    return (await this.loadLanguage(writer.type)).decoder(writer, reader, { isOwn: context.isOwn === true })
  }

  private async schemaToWrite(context: FormatContext): Promise<{ readonly id: number; readonly schema: Schema }> {
    const { given } = this
    const { id, register } = this.options
    if (id !== undefined) return { id, schema: await this.schemas.withId(id, await this.subjectOfIds(context)) }
    if (given === null) return this.schemas.latest(this.subject(context, null))
    const subject = this.subject(context, await this.recordName(given, context))
    // Resolve each reference to a fixed version first, so that registration and encoding use the same versions.
    const pinned = await this.schemas.pinReferences(given, subject)
    const schema = await this.schemas.resolve(pinned, subject)
    return { id: await this.schemas.resolveId(subject, pinned, register !== false), schema }
  }

  private async recordName(given: NewSchema, context: FormatContext): Promise<string | null> {
    const schema = await this.schemas.resolve(given, this.ownSubject(context, null))
    return (await this.loadLanguage(given.type)).recordName(schema)
  }

  /** Returns the subject that determines the schema context in which IDs are looked up. */
  private async subjectOfIds(context: FormatContext): Promise<string> {
    const { given } = this
    const needsName = given !== null && typeof this.options.subjectNameStrategy === 'function'
    return this.ownSubject(context, needsName ? await this.recordName(given, context) : null)
  }

  /**
   * Returns the subject from a custom `subjectNameStrategy` function. Only such a subject can name a schema context, so
   * built-in strategies give an empty string.
   *
   * The result is also empty if the function throws. It may, for example, need a record name that only producers know.
   */
  private ownSubject(context: FormatContext, recordName: string | null): string {
    const strategy = this.options.subjectNameStrategy
    try {
      return typeof strategy === 'function' ? strategy(context, recordName) : ''
    } catch {
      return ''
    }
  }

  private get given(): NewSchema | null {
    const { schema, references } = this.options
    return schema === undefined ? null : { type: this.type ?? 'AVRO', schema, references }
  }

  private subject(context: FormatContext, recordName: string | null): string {
    const strategy = this.options.subjectNameStrategy ?? 'topic'
    if (typeof strategy === 'function') return strategy(context, recordName)
    if (strategy === 'topic') return `${context.topic}-${context.part}`
    if (recordName !== null) return strategy === 'record' ? recordName : `${context.topic}-${recordName}`
    throw new SchemaError(
      `the subject name strategy "${strategy}" needs the name of the record, and the ${context.part}s of ${context.topic} have none`,
      'Pass `schema` with a name (`title` in a JSON schema), or use the strategy "topic".',
    )
  }

  private checkType(id: SchemaKey, { type }: Schema): void {
    if (this.type === null || type === this.type) return
    const [name, format] = NAMES[type].split(', ')
    throw new SchemaError(
      `schema ${id} is a schema of ${name}, not of ${NAMES[this.type].split(', ')[0]}`,
      `Use the format ${format}.`,
    )
  }
}

/** Returns a promise that causes no unhandled rejection if the caller never awaits it. */
function settled(loading: Promise<unknown>): Promise<void> {
  const done = loading.then(() => {})
  done.catch(() => {})
  return done
}

function notLoaded(what: string, method: string): SchemaError {
  return new SchemaError(`${what} is not loaded`, `Await ${method}() first; the client's producers and consumers do.`)
}
