import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumedRecord } from '@millrace/client'
import type { RecordValue, SchemaRegistry, SchemaType } from '@millrace/registry'
import { parseValue, valueText } from '@millrace/registry/internal'
import { hexText, parseJson, textOrBytes, decodeUtf8 } from './plain-values.ts'
import { SchemaDecoder, type SchemaResult } from './schema-decoder.ts'
import type { Fit, SubjectCheck } from './subject-check.ts'

/** The ways to read a key or value. */
export const DECODERS = ['avro', 'protobuf', 'json-schema', 'json', 'text', 'hex'] as const
export type DecoderName = (typeof DECODERS)[number]

export type RecordPart = 'key' | 'value'

/** A key or value, decoded losslessly. */
export interface PartValue {
  /** The decoded value. Null if `form` is `none`, or if the data encodes a null. */
  readonly value: RecordValue
  /** How the key or value was decoded. `none` means that it is absent or could not be decoded. */
  readonly form: 'schema' | 'json' | 'text' | 'bytes' | 'none'
  /** Why decoding failed, or null. An undecodable key keeps its raw bytes, so that different keys stay distinct. */
  readonly error: string | null
  /** The original text if `form` is `json` or `text`, otherwise null. */
  readonly source: string | null
}

/** A key or value in a form that people and queries can read. */
export interface DecodedPart {
  readonly decoder: DecoderName
  /** A sentence that explains why this decoder was chosen. */
  readonly why: string
  /**
   * The schema ID of the key or value. Null if the data was written without a registry, or identifies its schema by
   * GUID.
   */
  readonly schemaId: number | null
  /** The data as JSON, or as plain text if `decoder` is `text` or `hex`. Null for a value that could not be decoded. */
  readonly text: string | null
  readonly error: string | null
}

export interface DecodedRecord extends ConsumedRecord {
  /** The decoded key and value. Each is null if the record lacks it. */
  readonly decoded: Readonly<Record<RecordPart, DecodedPart | null>>
  /** Why the record does not fit the subject of its topic. Undefined if it does, or if that was not checked. */
  readonly misfit?: string | undefined
}

export interface DecoderOptions {
  /** The schema registry, needed for records that were written with schemas. */
  readonly registry?: SchemaRegistry | null | undefined
  /** Compares the records with the subjects of their topics. By default, they are not compared. */
  readonly subjects?: SubjectCheck | null | undefined
  /** Forces this decoder for all keys. By default, the format of each key is detected. */
  readonly key?: DecoderName | undefined
  /** Forces this decoder for all values. By default, the format of each value is detected. */
  readonly value?: DecoderName | undefined
  /** Whether keys and values with the Avro schema `bytes` have a length prefix, as earlier releases wrote them. */
  readonly bytesWithLength?: boolean | undefined
  /**
   * What to do if the registry denies access to a schema. `throw` (the default) fails the call. `report` attaches the
   * error to each affected record instead, which suits lists that show every record.
   */
  readonly onForbidden?: 'throw' | 'report'
}

const TYPES: Readonly<Partial<Record<DecoderName, SchemaType>>> = {
  avro: 'AVRO',
  protobuf: 'PROTOBUF',
  'json-schema': 'JSON',
}
const NAMES = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const

const PLAIN = {
  json: { decoder: 'json', why: 'It is JSON.' },
  text: { decoder: 'text', why: 'It is UTF-8 text.' },
  bytes: { decoder: 'hex', why: 'It is not UTF-8 text.' },
} as const

const NOTHING: PartValue = { value: null, form: 'none', error: null, source: null }

/**
 * Decodes record keys and values. It uses the record's schema if there is one, and otherwise tries JSON, then text,
 * then raw bytes.
 */
export class RecordDecoder {
  private readonly chosen: Readonly<Record<RecordPart, DecoderName | null>>
  /** The schema decoders for keys and values. Each is null if a schemaless decoder was forced. */
  private readonly schemas: Readonly<Record<RecordPart, SchemaDecoder | null>>
  private readonly subjects: SubjectCheck | null

  constructor(options: DecoderOptions = {}) {
    const { registry = null, subjects = null, key, value, bytesWithLength = false, onForbidden = 'throw' } = options
    const schemas = (part: RecordPart, chosen: DecoderName | undefined): SchemaDecoder | null => {
      const type = chosen === undefined ? null : TYPES[chosen]
      return type === undefined ? null : new SchemaDecoder({ registry, part, type, bytesWithLength, onForbidden })
    }
    this.subjects = subjects
    this.chosen = { key: key ?? null, value: value ?? null }
    this.schemas = { key: schemas('key', key), value: schemas('value', value) }
  }

  /** Whether a decoder is forced for all keys or values. */
  isChosen(part: RecordPart): boolean {
    return this.chosen[part] !== null
  }

  /**
   * Loads the schemas that the records need. Returns undefined if there is nothing to load. Rejects if the registry is
   * unavailable.
   */
  prepare(
    records: readonly ConsumedRecord[],
    parts: readonly RecordPart[] = ['key', 'value'],
  ): Promise<void> | undefined {
    const loading = parts
      .flatMap((part) => [this.schemas[part]?.prepare(records), this.subjects?.prepare(records, part)])
      .filter((own) => own !== undefined)
    if (loading.length === 0) return undefined
    return Promise.allSettled(loading).then(async () => void (await Promise.all(loading)))
  }

  /** Reads a key or value. Its schema must have been loaded with `prepare`. */
  read(record: ConsumedRecord, part: RecordPart): PartValue {
    return this.toPartValue(record, part, this.bySchema(record, part))
  }

  /** Compares a record with the subjects of its topic. Both its parts must have been loaded with `prepare`. */
  fit(record: ConsumedRecord): Fit {
    const [key = null, value = null] = [this.subjects?.fit(record, 'key'), this.subjects?.fit(record, 'value')]
    return value !== null && (key === null || 'unchecked' in key) ? value : key
  }

  private bySchema(record: ConsumedRecord, part: RecordPart): SchemaResult | null {
    return this.schemas[part]?.decode(record) ?? null
  }

  private toPartValue(record: ConsumedRecord, part: RecordPart, result: SchemaResult | null): PartValue {
    const bytes = record[part]
    const chosen = this.chosen[part]
    if (bytes === null) return NOTHING
    if (result === null) return decodePlain(bytes, chosen)
    if (result.error === null) return { value: result.value, form: 'schema', error: null, source: null }
    const { error } = result
    return part === 'key' && chosen === null
      ? { ...NOTHING, value: bytes, form: 'bytes', error }
      : { ...NOTHING, error }
  }

  /** Decodes a key or value to text, and reports which decoder was used. Returns null if the record lacks that part. */
  decode(record: ConsumedRecord, part: RecordPart): DecodedPart | null {
    return record[part] === null ? null : this.toDecodedPart(record, part, this.bySchema(record, part))
  }

  /** Like `decode`, but returns null for a key or value without a schema. */
  decodeWithSchema(record: ConsumedRecord, part: RecordPart): DecodedPart | null {
    const result = this.bySchema(record, part)
    return result === null ? null : this.toDecodedPart(record, part, result)
  }

  private toDecodedPart(record: ConsumedRecord, part: RecordPart, result: SchemaResult | null): DecodedPart {
    const chosen = this.chosen[part]
    const found = this.toPartValue(record, part, result)
    const { decoder, why } =
      found.form === 'schema' || found.form === 'none'
        ? { decoder: NAMES[result?.type ?? 'AVRO'], why: whySchema(result?.schema ?? null) }
        : PLAIN[found.form]
    const schemaId = typeof result?.schema === 'number' ? result.schema : null
    return { decoder: chosen ?? decoder, why: chosen === null ? why : 'It was chosen.', schemaId, ...toText(found) }
  }

  /**
   * Decodes the key and value of each record. If the registry is unavailable, the call still succeeds, and each key or
   * value that needs a schema has its `error` set. The same happens if it has not answered within `waitMs`.
   */
  async decodeAll(
    records: readonly ConsumedRecord[],
    { waitMs }: { readonly waitMs?: number } = {},
  ): Promise<readonly DecodedRecord[]> {
    const loading = this.prepare(records)?.catch(() => {})
    await (waitMs === undefined || loading === undefined
      ? loading
      : Promise.race([loading, sleep(waitMs, undefined, { ref: false })]))
    return records.map((record) => {
      const fit = this.fit(record)
      const decoded = { key: this.decode(record, 'key'), value: this.decode(record, 'value') }
      return { ...record, decoded, ...(fit !== null && 'misfit' in fit && fit) }
    })
  }
}

/** Reads bytes that need no schema. */
function decodePlain(bytes: Uint8Array, chosen: DecoderName | null): PartValue {
  const source = chosen === 'hex' ? bytes : chosen === null ? textOrBytes(bytes) : decodeUtf8(bytes)
  if (source === null) return { ...NOTHING, error: 'it is not UTF-8 text' }
  if (typeof source !== 'string') return { value: bytes, form: 'bytes', error: null, source: null }
  const json = chosen === 'text' ? null : parseJson(source)
  if (json !== null && 'value' in json) return { value: json.value, form: 'json', error: null, source }
  if (json !== null && chosen === 'json') return { ...NOTHING, error: `it is not JSON: ${json.problem}` }
  return { value: source, form: 'text', error: null, source }
}

function whySchema(schema: number | string | null): string {
  return typeof schema === 'string'
    ? `A header has the GUID of schema ${schema}.`
    : `It begins with the id of schema ${schema}.`
}

function toText({ value, form, error, source }: PartValue): Pick<DecodedPart, 'text' | 'error'> {
  if (form !== 'schema') return { text: form === 'bytes' ? hexText(value as Uint8Array) : source, error }
  try {
    return { text: valueText(value), error }
  } catch {
    return { text: null, error: 'it is nested too deeply' }
  }
}

/**
 * Returns a decoded key or value for display, as either text or parsed JSON. Numbers keep all their digits. Returns
 * undefined if decoding failed.
 */
export function displayValue({ decoder, text }: DecodedPart): RecordValue | undefined {
  if (text === null) return undefined
  return decoder === 'text' || decoder === 'hex' ? text : parseValue(text)
}
