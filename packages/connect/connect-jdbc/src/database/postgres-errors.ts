import { DatabaseError } from 'pg'
import type { ErrorKind } from './database.ts'

export function classifyError(error: unknown): ErrorKind {
  // An error that does not come from the server is a connection error.
  if (!(error instanceof DatabaseError)) return 'lost'
  const { code = '' } = error
  if (/^(40|55P03)/.test(code)) return 'conflict'
  if (/^(08|53|57|58|25006|25P03)/.test(code)) return 'lost'
  return isRecordFault(error) ? 'refused' : 'setup'
}

/**
 * The SQLSTATEs that prove a fault of a record: a key that occurs twice in a statement, an invalid value, a violated
 * constraint or check option, an exceeded size, a trigger's objection, and a field whose column name is taken.
 */
export const RECORD_STATES: readonly string[] = ['21', '22', '23', '44', '54', 'P0001', 'P0002', 'P0004', '42701']
/**
 * The server also uses those states for a lack of sequence values, transaction IDs, table partitions or file blocks,
 * and for a sequence that has outgrown its column. The values of records are parsed, and never cast from `bigint`.
 */
const EXHAUSTED_ROUTINES = /^(nextval_internal|GetNew|ExecFindPartition|md(zero)?extend|int8[24]$)/
/** The source files of types that report an invalid value as a syntax error or an internal error. */
export const VALUE_PARSERS: readonly string[] = ['tsvector', 'tsquery', 'jsonpath', 'hstore_io', 'ltree_io', 'lwgeom']
/** The states that concern a whole table or database, even if a trigger raises them. */
const SETUP_STATES = /^(0A|25|28|3D|3F|42|55|XX)/

/** Whether a trigger's subquery has returned several rows, or the trigger recurses. Call this before `withoutRows`. */
export function isTriggerBug({ code = '', where = '' }: DatabaseError): boolean {
  return /^(21|54001)/.test(code) && where.includes('PL/pgSQL')
}

function isRecordFault({ code = '', routine = '', file = '' }: DatabaseError): boolean {
  if (routine === 'exec_stmt_raise') return !SETUP_STATES.test(code)
  if (RECORD_STATES.some((state) => code.startsWith(state))) return !EXHAUSTED_ROUTINES.test(routine)
  return VALUE_PARSERS.some((parser) => file.startsWith(parser))
}
