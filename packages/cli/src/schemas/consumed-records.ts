import type { ConsumedRecord } from '@millrace/client'
import { type DecodedPart, type DecodedRecord, type DecoderName, RecordDecoder, type RecordPart } from '@millrace/query'
import { toCliError, openRegistry, type RegistryOptions } from './registry-access.ts'
import { parseSchemaType } from './schema-files.ts'

export interface DecodeOptions extends RegistryOptions {
  /** Whether to decode every key and value that has a schema ID. */
  readonly decode?: boolean
  readonly keyFormat?: string
  readonly valueFormat?: string
  readonly bytesWithLength?: boolean
}

/**
 * Decodes the keys and values of records. If a key or value has no schema, its entry in `decoded` is null. Rejects only
 * if the registry is unavailable.
 */
export type Decode = (records: readonly ConsumedRecord[]) => Promise<readonly DecodedRecord[]>

const DECODERS = { AVRO: 'avro', PROTOBUF: 'protobuf', JSON: 'json-schema' } as const

/** Returns a decoder for keys, values or both, as the `consume` options specify. */
export async function openDecode({
  decode = false,
  keyFormat,
  valueFormat,
  bytesWithLength,
  ...options
}: DecodeOptions): Promise<Decode> {
  const chosen = (option: string, format?: string): DecoderName | undefined =>
    format === undefined ? undefined : DECODERS[parseSchemaType(option, format)]
  const formats = { key: chosen('--key-format', keyFormat), value: chosen('--value-format', valueFormat) }
  const decoder = new RecordDecoder({ ...formats, bytesWithLength, registry: await openRegistry(options) })
  const parts = (['key', 'value'] as const).filter((part) => decode || formats[part] !== undefined)
  const printed = (record: ConsumedRecord, part: RecordPart): DecodedPart | null =>
    parts.includes(part) ? decoder.decodeWithSchema(record, part) : null
  return async (records) => {
    await decoder.prepare(records, parts)?.catch((error: unknown) => {
      throw toCliError(error)
    })
    return records.map((record) => ({
      ...record,
      decoded: { key: printed(record, 'key'), value: printed(record, 'value') },
    }))
  }
}
