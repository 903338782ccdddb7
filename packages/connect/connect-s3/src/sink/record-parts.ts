import type { Data, Schema, SinkRecord } from '@millrace/connect'
import { type Format, storedNull } from '../formats/format.ts'
import { STORED_HEADERS, storeHeader } from '../stored-headers.ts'
import { createFormat, type SinkConfig } from './sink-config.ts'

/** What of a record is stored in a file of its own: its value, key or headers. */
export interface RecordPart {
  /** Comes before the extension in the names of the files. */
  readonly suffix: string
  readonly format: Format
}

/** A part that is stored beside the value. */
export interface SidecarPart extends RecordPart {
  /** Throws if the record lacks this part and the format cannot represent that. */
  dataOf(record: SinkRecord): Data
}

/** The parts that `store.kafka.keys` and `store.kafka.headers` ask for. Throws `SettingError` if there is no such format. */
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

/** A format that needs structs gets one with a single field. The names are those of the Java connector. */
function inStruct(
  { needsStructs }: Format,
  { name, field }: { readonly name: string; readonly field: string },
): (data: Data) => Data {
  if (needsStructs !== true) return (data) => data
  const structs = new WeakMap<Schema, Schema>()
  return ({ schema, value }) => {
    // The format reports that it needs a schema.
    if (schema === null) return { schema, value }
    const struct = structs.get(schema) ?? Object.freeze({ type: 'struct', name, fields: [{ name: field, schema }] })
    structs.set(schema, struct)
    return { schema: struct, value: { [field]: value } }
  }
}
