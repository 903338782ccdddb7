/** The SQL condition that a table has a replica identity index. */
export const IDENTITY_INDEX = (table: string): string =>
  `EXISTS (SELECT 1 FROM pg_index WHERE indrelid = ${table}.oid AND indisvalid AND indimmediate
     AND CASE ${table}.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END)`

/** PostgreSQL 18 cannot publish a virtual generated column, and so rejects a replica identity that contains one. */
export const HAS_VIRTUAL_COLUMN = (table: string): string =>
  `EXISTS (SELECT FROM pg_attribute WHERE attrelid = ${table}.oid AND attgenerated = 'v' AND NOT attisdropped)`

/** Whether PostgreSQL allows updates and deletes on a published table. */
export const HAS_IDENTITY = (table: string): string =>
  `((${table}.relreplident = 'f' AND NOT ${HAS_VIRTUAL_COLUMN(table)}) OR ${IDENTITY_INDEX(table)})`
