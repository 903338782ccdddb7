/** The SQL condition that a table has a replica identity index. */
export const IDENTITY_INDEX = (table: string): string =>
  `EXISTS (SELECT 1 FROM pg_index WHERE indrelid = ${table}.oid AND indisvalid AND indimmediate
     AND CASE ${table}.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident ELSE false END)`

/** Whether PostgreSQL allows updates and deletes on a published table. */
export const HAS_IDENTITY = (table: string): string => `(${table}.relreplident = 'f' OR ${IDENTITY_INDEX(table)})`
