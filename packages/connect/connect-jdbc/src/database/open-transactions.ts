/** A transaction of another session that has not ended. */
export interface OpenTransaction {
  readonly id: string
  /** How an operator finds the transaction, such as `the transaction of pid 4711`. */
  readonly name: string
  /** An upper bound of the transaction's age, or null if the user may not see it. */
  readonly ageMs: number | null
  /** Whether it may have written to the table, or taken a number for it. */
  readonly hasWritten: boolean
  /** Whether the transaction was prepared before the server restarted, so that its ID and its age prove nothing. */
  readonly isRecovered: boolean
}

/** The open transactions, or the reason why the database does not show them. */
export type OpenTransactions = readonly OpenTransaction[] | { readonly hiddenBecause: string }

/**
 * Selects `OpenTransactions` as JSON in PostgreSQL. Every user can read `pg_locks`, in which a transaction keeps its
 * virtual ID when it is prepared. Writes and `nextval` take a RowExclusiveLock. Vacuums, `pg_dump` and the cursors of
 * other source tasks are left out, because they write no rows. So are the prepared transactions of other tables.
 *
 * `$1` names the polled table. Its numbers can come from its defaults, or from any sequence that no other table owns.
 * Every write counts for a view or a query, whose tables are unknown.
 */
export const POSTGRES_TRANSACTIONS = `
  WITH RECURSIVE parts AS (
    SELECT oid FROM pg_class WHERE oid = to_regclass($1) AND relkind IN ('r', 'p')
    UNION SELECT inhrelid FROM pg_inherits JOIN parts ON inhparent = parts.oid),
  sources AS (
    TABLE parts
    UNION SELECT seqrelid FROM pg_sequence WHERE NOT EXISTS (
      SELECT FROM pg_depend WHERE (classid, objid) = ('pg_class'::regclass, seqrelid) AND deptype IN ('a', 'i')
        AND refobjid NOT IN (TABLE parts))
    UNION SELECT refobjid FROM pg_depend JOIN pg_attrdef ON (classid, objid) = ('pg_attrdef'::regclass, pg_attrdef.oid)
      WHERE adrelid IN (TABLE parts)),
  open AS (
    SELECT virtualtransaction AS id, coalesce('the transaction of pid ' || pid, 'a prepared transaction') AS name,
      ceil(extract(epoch FROM clock_timestamp() - min(xact_start)) * 1000) AS "ageMs",
      bool_or(mode = 'RowExclusiveLock' AND (NOT EXISTS (TABLE parts) OR relation IN (TABLE sources))) AS "hasWritten",
      virtualtransaction LIKE '-1/%' AS "isRecovered", pid,
      bool_or(mode = 'RowExclusiveLock' AND (NOT EXISTS (TABLE parts) OR relation IN (TABLE parts)))
        IS NOT TRUE AS "isElsewhere"
    FROM pg_locks LEFT JOIN pg_stat_activity USING (pid)
    WHERE coalesce(datid, database) = (SELECT oid FROM pg_database WHERE datname = current_database())
      AND mode <> 'SIReadLock' AND virtualtransaction NOT LIKE '%/0' AND coalesce(query, '') NOT LIKE '% millrace_rows%'
      AND (pid IS NULL OR pid <> pg_backend_pid() AND pid NOT IN (SELECT pid FROM pg_stat_progress_vacuum))
      AND (datid IS NULL OR usesysid IS NOT NULL) AND application_name IS DISTINCT FROM 'pg_dump'
    GROUP BY virtualtransaction, pid)
  SELECT CASE WHEN pg_is_in_recovery() THEN json_build_object('hiddenBecause', 'the server is a standby')
    ELSE (SELECT coalesce(json_agg(open), '[]') FROM open WHERE pid IS NOT NULL OR NOT "isElsewhere") END AS json`

/** InnoDB shows a read-only transaction with an ID from this number up, or with none. */
const FIRST_READ_ONLY_ID = 2 ** 48

/**
 * Extracts the writing transactions from `SHOW ENGINE INNODB STATUS`. The others do not matter, because MySQL's `NOW()`
 * is the start of the statement. `INNODB_TRX` cannot be used: it is a cache that is not refreshed while anybody reads
 * it ten times a second. The transactions of the connections in `elsewhere` are left out.
 */
export function parseInnodbStatus(status: string, elsewhere: ReadonlySet<string>): OpenTransactions {
  if (/^\.\.\. truncated\.\.\.$/m.test(status)) return { hiddenBecause: 'InnoDB has too many to list' }
  return status.split(/^---TRANSACTION /m).flatMap((text) => {
    const [, id, seconds] = /^(\d+), ACTIVE (?:\(PREPARED\) )?(\d+) sec/.exec(text) ?? []
    if (id === undefined || Number(id) >= FIRST_READ_ONLY_ID) return []
    const thread = /^(?:MySQL|MariaDB) thread id (\d+)/m.exec(text)?.[1]
    if (thread !== undefined && elsewhere.has(thread)) return []
    const name = thread === undefined ? 'a prepared transaction' : `the transaction of connection ${thread}`
    const isRecovered = /^.* recovered trx/.test(text)
    // The age is in whole seconds, and the first statement began shortly before the transaction.
    return { id, name, ageMs: (Number(seconds) + 2) * 1000, hasWritten: true, isRecovered }
  })
}
