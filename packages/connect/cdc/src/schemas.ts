import { type Field, OPTIONAL_STRING, type Schema, STRING } from '@millrace/connect'

const INT64: Schema = Object.freeze({ type: 'int64' })
const OPTIONAL_INT64: Schema = Object.freeze({ type: 'int64', optional: true })

/** The schema of a struct. */
export function struct(name: string | undefined, fields: readonly Field[], more: Partial<Schema> = {}): Schema {
  return Object.freeze({ type: 'struct', ...(name !== undefined && { name }), ...more, fields: Object.freeze(fields) })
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
export const TRANSACTION_BLOCK = struct(
  'event.block',
  [
    { name: 'id', schema: STRING },
    { name: 'total_order', schema: INT64 },
    { name: 'data_collection_order', schema: INT64 },
  ],
  { version: 1, optional: true },
)

/** The schema of a record value: Debezium's change event envelope. */
export function envelopeSchema(name: string, row: Schema, source: Schema): Schema {
  return struct(
    name,
    [
      { name: 'before', schema: row },
      { name: 'after', schema: row },
      { name: 'source', schema: source },
      { name: 'transaction', schema: TRANSACTION_BLOCK },
      { name: 'op', schema: STRING },
      { name: 'ts_ms', schema: OPTIONAL_INT64 },
      { name: 'ts_us', schema: OPTIONAL_INT64 },
      { name: 'ts_ns', schema: OPTIONAL_INT64 },
    ],
    { version: 2 },
  )
}

const COMMON = 'io.debezium.connector.common'

export const HEARTBEAT_KEY = struct(`${COMMON}.ServerNameKey`, [{ name: 'serverName', schema: STRING }], { version: 1 })
export const HEARTBEAT_VALUE = struct(`${COMMON}.Heartbeat`, [{ name: 'ts_ms', schema: INT64 }], { version: 1 })

export const TRANSACTION_KEY = struct(`${COMMON}.TransactionMetadataKey`, [{ name: 'id', schema: STRING }], {
  version: 1,
})

const CHANGES_OF_TABLE = struct(
  'event.collection',
  [
    { name: 'data_collection', schema: STRING },
    { name: 'event_count', schema: INT64 },
  ],
  { version: 1, optional: true },
)

export const TRANSACTION_VALUE = struct(
  `${COMMON}.TransactionMetadataValue`,
  [
    { name: 'status', schema: STRING },
    { name: 'id', schema: STRING },
    { name: 'event_count', schema: OPTIONAL_INT64 },
    {
      name: 'data_collections',
      schema: Object.freeze({ type: 'array', optional: true, values: CHANGES_OF_TABLE }),
    },
    { name: 'ts_ms', schema: INT64 },
  ],
  { version: 1 },
)
