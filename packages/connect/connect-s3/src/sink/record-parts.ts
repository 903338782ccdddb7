import type { Data, Schema, SinkRecord } from '@millrace/connect'
import { type Format, storedNull } from '../formats/format.ts'
import { STORED_HEADERS, storeHeader } from '../stored-headers.ts'
import { createFormat, type SinkConfig } from './sink-config.ts'

/** A part of a record that is stored in its own file: the value, key or headers. */
export interface RecordPart {
  /** The file name suffix, which precedes the extension. */
  readonly suffix: string
  readonly format: Format
}

/** The key or headers, which are stored in a separate file next to the value. */
export interface SidecarPart extends RecordPart {
  /** Extracts this part from a record. Throws if it is missing and the format cannot store null. */
  dataOf(record: SinkRecord): Data
}

/**
 * Returns the parts enabled by `store.kafka.keys` and `store.kafka.headers`. Throws `SettingError` for an unknown
 * format.
 */
export function storedParts(config: SinkConfig): readonly SidecarPart[] {
  const parts: SidecarPart[] = []
  if (config['store.kafka.keys']) parts.push(keyPart(createFormat('keys.format.class', config)))
  if (config['store.kafka.headers']) parts.push(headersPart(createFormat('headers.format.class', config)))
  return parts
}

function keyPart(format: Format): SidecarPart {
  const within = inStruct(format, { name: 'RecordKey', field: 'key' })
  return {
    suffix: '.keys',
    format,
    dataOf({ key }) {
      if (key.value !== null) return within(key)
      if (format.storesNull === true) return storedNull(format, key.schema)
      throw new Error(
        'The record has no key. Set keys.format.class=JsonFormat to store such records, or for a backup, AvroFormat with behavior.on.null.values=keep.',
      )
    },
  }
}

function headersPart(format: Format): SidecarPart {
  const within = inStruct(format, { name: 'RecordHeaders', field: 'headers' })
  return {
    suffix: '.headers',
    format,
    dataOf: ({ headers }) =>
      within({ schema: format.hasSchema ? STORED_HEADERS : null, value: headers.map(storeHeader) }),
  }
}

/** Wraps data in a single-field struct if the format requires structs. The names match the Java connector's. */
function inStruct(
  { needsStructs }: Format,
  { name, field }: { readonly name: string; readonly field: string },
): (data: Data) => Data {
  if (needsStructs !== true) return (data) => data
  const structs = new WeakMap<Schema, Schema>()
  return ({ schema, value }) => {
    // Pass schemaless data through, and let the format report that it needs a schema.
    if (schema === null) return { schema, value }
    const struct = structs.get(schema) ?? Object.freeze({ type: 'struct', name, fields: [{ name: field, schema }] })
    structs.set(schema, struct)
    return { schema: struct, value: { [field]: value } }
  }
}
