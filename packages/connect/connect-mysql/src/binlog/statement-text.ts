import { isUtf8 } from 'node:buffer'
import { ByteReader } from './byte-reader.ts'
import type { Charsets } from './charsets.ts'

const SQL_MODE = 1
const NO_BACKSLASH_ESCAPES = 1 << 20
const CLIENT_CHARSET = 4
const CATALOG = 6
/** The sizes of the other status variables that precede the character set: flags, SQL mode and auto-increment. */
const SIZES: Readonly<Record<number, number>> = { 0: 4, 1: 8, 3: 4 }

/** A statement is in its client's character set, which the event's status variables name. Statements that the server generates are still in UTF-8. */
export function statementText(bytes: Buffer, status: Buffer, charsets: Charsets | null): string {
  const collation = isUtf8(bytes) ? null : (findVariable(status, CLIENT_CHARSET)?.u16() ?? null)
  if (collation === null || charsets === null) return bytes.toString('utf8')
  return charsets.decoding(charsets.nameOf(collation))(bytes)
}

/** Whether the session that ran a statement treats backslashes in strings as ordinary characters. */
export function hasLiteralBackslashes(status: Buffer): boolean {
  return ((findVariable(status, SQL_MODE)?.u32() ?? 0) & NO_BACKSLASH_ESCAPES) !== 0
}

/** Returns a reader at the value of a status variable. */
function findVariable(variables: Buffer, wanted: number): ByteReader | null {
  const status = new ByteReader(variables)
  while (status.left > 0) {
    const code = status.u8()
    if (code === wanted) return status
    const size = code === CATALOG ? status.u8() : SIZES[code]
    if (size === undefined) break
    status.skip(size)
  }
  return null
}
