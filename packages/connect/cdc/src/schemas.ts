import { type Field, OPTIONAL_STRING, type Schema, STRING } from '@millrace/connect'

const INT64: Schema = Object.freeze({ type: 'int64' })
const OPTIONAL_INT64: Schema = Object.freeze({ type: 'int64', optional: true })

/** The schema of a struct. */
export function struct(name: string | undefined, fields: readonly Field[], more: Partial<Schema> = {}): Schema {
  return Object.freeze({ type: 'struct', ...(name !== undefined && { name }), ...more, fields: Object.freeze(fields) })
}

/** Returns a struct whose fields are known in advance, by default in its first version. */
export function fixedStruct(name: string, fields: Readonly<Record<string, Schema>>, more?: Partial<Schema>): Schema {
  const list = Object.entries(fields).map(([field, schema]) => ({ name: field, schema }))
  return struct(name, list, { version: 1, ...more })
}

const SNAPSHOT: Schema = Object.freeze({
  type: 'string',
  optional: true,
  name: 'io.debezium.data.Enum',
  version: 1,
  parameters: { allowed: 'true,first,first_in_data_collection,last_in_data_collection,last,false,incremental' },
  default: 'false',
})

/** The schema of the `source` field: the origin fields common to all connectors, plus the connector's own. */
export function sourceSchema(connector: string, fields: readonly Field[]): Schema {
  const common: readonly Field[] = [
    { name: 'version', schema: STRING },
    { name: 'connector', schema: STRING },
    { name: 'name', schema: STRING },
    { name: 'ts_ms', schema: INT64 },
    { name: 'snapshot', schema: SNAPSHOT },
    { name: 'db', schema: STRING },
    { name: 'sequence', schema: OPTIONAL_STRING },
    { name: 'ts_us', schema: OPTIONAL_INT64 },
    { name: 'ts_ns', schema: OPTIONAL_INT64 },
  ]
  return struct(`io.debezium.connector.${connector}.Source`, [...common, ...fields], { version: 1 })
}

/** The `transaction` block of a record. */
export const TRANSACTION_BLOCK = fixedStruct(
  'event.block',
  { id: STRING, total_order: INT64, data_collection_order: INT64 },
  { optional: true },
)

/** The schema of a record value: Debezium's change event envelope. */
export function envelopeSchema(name: string, row: Schema, source: Schema): Schema {
  const change = { before: row, after: row, source, transaction: TRANSACTION_BLOCK, op: STRING }
  const times = { ts_ms: OPTIONAL_INT64, ts_us: OPTIONAL_INT64, ts_ns: OPTIONAL_INT64 }
  return fixedStruct(name, { ...change, ...times }, { version: 2 })
}

const COMMON = 'io.debezium.connector.common'

export const HEARTBEAT_KEY = fixedStruct(`${COMMON}.ServerNameKey`, { serverName: STRING })
export const HEARTBEAT_VALUE = fixedStruct(`${COMMON}.Heartbeat`, { ts_ms: INT64 })

export const TRANSACTION_KEY = fixedStruct(`${COMMON}.TransactionMetadataKey`, { id: STRING })

const CHANGES_OF_TABLE = fixedStruct(
  'event.collection',
  { data_collection: STRING, event_count: INT64 },
  { optional: true },
)

export const TRANSACTION_VALUE = fixedStruct(`${COMMON}.TransactionMetadataValue`, {
  status: STRING,
  id: STRING,
  event_count: OPTIONAL_INT64,
  data_collections: Object.freeze({ type: 'array', optional: true, values: CHANGES_OF_TABLE }),
  ts_ms: INT64,
})
