import { asBuffer } from '@millrace/base'
import type { ConfigKeys, ConfigOf } from '../config.ts'
import { type Data, NOTHING } from '../record.ts'
import type { Schema } from '../schema.ts'
import { type Converter, type Encoded } from './converter.ts'
import { DataError } from './data-error.ts'
import { schemaFromJson, schemaJson } from './json-schema.ts'
import { parseBytesExactly } from './long-numbers.ts'
import { decodeValue, encodeValue, type ValueOptions } from './json-values.ts'

export const JSON_CONFIG = {
  'schemas.enable': {
    type: 'BOOLEAN',
    default: true,
    importance: 'HIGH',
    group: 'Schemas',
    doc: 'Each JSON document is an envelope with the fields "schema" and "payload".',
  },
  'schemas.cache.size': {
    type: 'INT',
    default: 1000,
    doc: 'It has no effect: schemas are cached as long as they are used.',
  },
  'decimal.format': {
    type: 'STRING',
    default: 'BASE64',
    oneOf: ['BASE64', 'NUMERIC'],
    doc: 'Write decimals as the Base64 of their bytes, or as numbers.',
  },
  'replace.null.with.default': {
    type: 'BOOLEAN',
    default: false,
    doc: 'Write the default of a field instead of a null.',
  },
} as const satisfies ConfigKeys

const PREFIX = '{"schema":'
const MIDDLE = ',"payload":'
const MAX_PREFIXES = 32

/**
 * The start of a JSON record, `{"schema":…,"payload":`, with its parsed schema. All records with the same schema start
 * alike, so caching this avoids parsing the schema again.
 */
interface KnownPrefix {
  readonly bytes: Buffer
  readonly schema: Schema
}

/**
 * A converter that is compatible with Kafka Connect's `JsonConverter`, with or without the
 * `{ "schema": …, "payload": … }` envelope around each value.
 */
export class JsonConverter implements Converter {
  private readonly hasSchemas: boolean
  private readonly options: ValueOptions
  private prefixes: KnownPrefix[] = []

  constructor(config: ConfigOf<typeof JSON_CONFIG>) {
    this.hasSchemas = config['schemas.enable']
    this.options = {
      numericDecimals: config['decimal.format'] === 'NUMERIC',
      nullIsDefault: config['replace.null.with.default'],
    }
  }

  encode(_topic: string, { schema, value }: Data): Encoded {
    if (schema === null && (value === null || value === undefined)) return null
    const payload = encodeValue(schema, value, this.options)
    if (!this.hasSchemas) return payload
    return `${PREFIX}${schema === null ? 'null' : schemaJson(schema)}${MIDDLE}${payload}}`
  }

  decode(_topic: string, bytes: Uint8Array | null): Data {
    if (bytes === null) return NOTHING
    const json = asBuffer(bytes)
    if (!this.hasSchemas) return json.length === 0 ? NOTHING : { schema: null, value: decodeValue(null, parse(json)) }
    const { schema, value } = this.parseKnown(json) ?? this.parseWhole(json)
    if (schema === null) return { schema, value: decodeValue(null, value) }
    return { schema, value: decodeValue(schema, value, this.options) }
  }

  private parseKnown(json: Buffer): Data | null {
    const known = this.prefixes.find(({ bytes }) => bytes.equals(json.subarray(0, bytes.length)))
    if (known === undefined) return null
    try {
      return { schema: known.schema, value: parseBytesExactly(json.subarray(known.bytes.length, -1)) }
    } catch {
      return null
    }
  }

  private parseWhole(bytes: Buffer): Data {
    const json = parse(bytes)
    if (!isEnvelope(json))
      throw new DataError(
        'With schemas.enable, JsonConverter requires "schema" and "payload" as the only fields of a document. For plain JSON, set schemas.enable=false together with the converter, such as value.converter=JsonConverter and value.converter.schemas.enable=false.',
      )
    if (json.schema === null) return { schema: null, value: json.payload }
    const schema = schemaFromJson(json.schema)
    this.remember(bytes.toString(), schema)
    return { schema, value: json.payload }
  }

  private remember(text: string, schema: Schema): void {
    const end = text.indexOf(MIDDLE)
    if (end < 0 || !text.startsWith(PREFIX)) return
    try {
      // Parse the schema to check that it really ends here. The text that introduces the payload could also occur
      // inside the schema.
      JSON.parse(text.slice(PREFIX.length, end))
    } catch {
      return
    }
    const bytes = Buffer.from(text.slice(0, end + MIDDLE.length))
    this.prefixes = [{ bytes, schema }, ...this.prefixes].slice(0, MAX_PREFIXES)
  }
}

function parse(bytes: Buffer): unknown {
  try {
    return parseBytesExactly(bytes)
  } catch (error) {
    throw new DataError(
      `it is not JSON: ${(error as Error).message}. For text use org.apache.kafka.connect.storage.StringConverter.`,
    )
  }
}

function isEnvelope(json: unknown): json is { readonly schema: unknown; readonly payload: unknown } {
  if (typeof json !== 'object' || json === null || Array.isArray(json)) return false
  return 'schema' in json && 'payload' in json && Object.keys(json).length === 2
}
