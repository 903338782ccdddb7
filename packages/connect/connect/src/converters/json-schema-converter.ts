import {
  framed,
  jsonOfRecord,
  parseWithNonFinite,
  PREFIX_BYTES,
  type SchemaKey,
  writePrefix,
} from '@millrace/registry/internal'
import { isDeepStrictEqual } from 'node:util'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { type Data, isNull, NOTHING } from '../record.ts'
import type { Schema } from '../schema.ts'
import { type Converter, type Encoded } from './converter.ts'
import { DataError } from './data-error.ts'
import { JSON_CONFIG } from './json-converter.ts'
import { jsonDocument } from './json-documents.ts'
import { ANY_JSON } from './json-schema-names.ts'
import { jsonReader } from './json-schema-reader.ts'
import type { JsonReader } from './json-schema-values.ts'
import { toJsonSchema, valueJson } from './json-schema-writer.ts'
import { parseExactly } from './long-numbers.ts'
import { anyJson, type ValueOptions } from './json-values.ts'
import { checkFields } from './missing-fields.ts'
import { SchemaCache } from './schema-cache.ts'
import { type ConvertedKey, inferSchema, REGISTRY_CONFIG, SchemaIds } from './schema-ids.ts'

export const JSON_SCHEMA_CONFIG = {
  ...REGISTRY_CONFIG,
  'decimal.format': JSON_CONFIG['decimal.format'],
  'object.additional.properties': {
    type: 'BOOLEAN',
    default: true,
    doc: 'Allow properties that the schema does not have.',
  },
  'use.optional.for.nonrequired': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Properties that the schema does not require may be null.',
  },
} as const satisfies ConfigKeys

/**
 * A converter that is compatible with Confluent's `JsonSchemaConverter`, and keeps its JSON schemas in a schema
 * registry.
 */
export class JsonSchemaConverter implements Converter {
  private readonly ids: SchemaIds
  private readonly config: ConfigOf<typeof JSON_SCHEMA_CONFIG>
  private readonly options: ValueOptions
  private readonly written = new SchemaCache<number>()
  private readonly readers = new Map<SchemaKey, JsonReader>()

  constructor(config: ConfigOf<typeof JSON_SCHEMA_CONFIG>, part: ConvertedKey) {
    this.config = config
    this.ids = new SchemaIds(config, part)
    this.options = {
      numericDecimals: config['decimal.format'] === 'NUMERIC',
      nullIsDefault: !config['ignore.default.for.nullables'],
    }
  }

  async encode(topic: string, data: Data): Promise<Encoded> {
    if (isNull(data)) return null
    const { schema, value } = data
    const known = schema ?? inferSchema(value) ?? ANY_JSON
    const text = schema === null ? anyJson(value) : valueJson(known, value, this.options)
    const id = await this.written.load(known, topic, () => this.resolveSchemaId(known, topic))
    const bytes = Buffer.allocUnsafe(PREFIX_BYTES + Buffer.byteLength(text))
    writePrefix(bytes, id)
    bytes.write(text, PREFIX_BYTES)
    return bytes
  }

  async decode(...[, bytes, headers = []]: Parameters<Converter['decode']>): Promise<Data> {
    if (bytes === null) return NOTHING
    const { key: id, bytes: buffer } = framed(bytes, { part: this.ids.part, headers })
    const reader = this.readers.get(id) ?? (await this.reader(id))
    this.readers.set(id, reader)
    const json = parseWithNonFinite(jsonOfRecord(buffer), parseExactly)
    return { schema: reader.schema, value: reader.read(json) }
  }

  private async reader(id: SchemaKey, subject?: string): Promise<JsonReader> {
    const schema = await this.ids.registry.admin.schemaWithId(id, subject)
    if (schema.type !== 'JSON') throw new DataError(`schema ${id} has the type ${schema.type}, not JSON`)
    return jsonReader(jsonDocument(schema), {
      optionalForNonRequired: this.config['use.optional.for.nonrequired'],
      nullIsDefault: this.options.nullIsDefault,
    })
  }

  private async resolveSchemaId(schema: Schema, topic: string): Promise<number> {
    const required = this.config['use.optional.for.nonrequired']
    const options = { additionalProperties: this.config['object.additional.properties'], required }
    const json = toJsonSchema(schema, { ...options, numericDecimals: this.options.numericDecimals })
    const subject = this.ids.subject(topic, schema.name ?? null)
    const chosen = await this.ids.configuredSchema(subject)
    if (chosen !== null) {
      checkFields(schema, (await this.reader(chosen.id, subject)).schema, (fields) => fields.map(({ name }) => name))
      return chosen.id
    }
    // Reuse the latest schema if it is equivalent. Another converter may have registered it with a different property
    // order.
    const latest = await this.ids.latest(subject)
    if (latest?.schema.type === 'JSON' && isDeepStrictEqual(JSON.parse(latest.schema.text), json)) return latest.id
    return (await this.ids.register(subject, { type: 'JSON', schema: JSON.stringify(json) })).id
  }
}
