import type { ErrorKind } from './database.ts'

export function classifyError(error: unknown): ErrorKind {
  const code = (error as { readonly errcode?: number }).errcode
  if (code === GENERIC_ERROR && RECORD_MESSAGES.some((start) => (error as Error).message.startsWith(start)))
    return 'refused'
  // The low byte of an extended result code is its primary result code.
  return FAULTS[(code ?? 0) & 0xff] ?? 'setup'
}

/**
 * Classifies SQLite result codes: busy, locked, I/O error, disk full, and a value that is too large, violates a
 * constraint or has the wrong type.
 */
export const FAULTS: Readonly<Record<number, ErrorKind>> = {
  5: 'conflict',
  6: 'conflict',
  10: 'lost',
  13: 'lost',
  18: 'refused',
  19: 'refused',
  20: 'refused',
}
const GENERIC_ERROR = 1
/** The faults of a record that have no result code of their own. */
export const RECORD_MESSAGES: readonly string[] = [
  'malformed JSON',
  'integer overflow',
  'duplicate column name',
  'too many columns',
  'Cannot add a',
]
