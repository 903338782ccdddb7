import { parseType, type SqlType } from '../tables/sql-type.ts'
import type { ColumnShape } from '../tables/shape.ts'
import { readDefault } from './default-clause.ts'
import type { Token, Tokens } from './tokens.ts'

export interface ColumnDefinition {
  readonly column: ColumnShape
  /** Whether the column is the primary key, or UNIQUE and NOT NULL. */
  readonly isKey: boolean
  readonly isPrimary: boolean
  /** Whether the column has a default other than NULL, which may be an expression. */
  readonly hasDefault: boolean
  readonly isGenerated: boolean
  /** The preceding column; empty for the first position, and null if the statement does not specify one. */
  readonly after: string | null
}

/** Reads a column's name, type and attributes. The character set is null if the column inherits the table's. */
export function readColumn(from: Tokens): ColumnDefinition {
  const name = from.name() ?? ''
  const isNational = /^(?:national|nchar|nvarchar)$/i.test(from.next?.text ?? '')
  let type = LONG_NAMES.find(([words]) => from.skip(...words.split(' ')))?.[1] ?? from.take()?.text ?? ''
  const sizes = from.group()
  if (sizes !== null) type += `(${sizes.map(formatToken).join('')})`
  for (let sign = readSignedness(from); sign !== ''; sign = readSignedness(from)) type += sign
  const found = readAttributes(from, parseType(type))
  const { name: plain } = parseType(type)
  const isSerial = plain === 'serial'
  const charset = found.charset ?? (isNational ? 'utf8mb3' : null)
  return {
    column: {
      name,
      type: isSerial ? 'bigint unsigned' : type,
      charset,
      isOptional: found.isOptional && !isSerial && !found.isPrimary,
      default: found.default,
      ...((found.isNumbered || isSerial) && { isNumbered: true as const }),
    },
    isKey: found.isPrimary || isSerial,
    isPrimary: found.isPrimary,
    hasDefault: found.hasDefault,
    isGenerated: found.isGenerated,
    after: found.after,
  }
}

/** The multi-word type names, longest first. */
const LONG_NAMES = [
  ['DOUBLE PRECISION', 'double'],
  ['NATIONAL CHARACTER VARYING', 'varchar'],
  ['NATIONAL CHAR VARYING', 'varchar'],
  ['NATIONAL VARCHAR', 'varchar'],
  ['NATIONAL CHARACTER', 'char'],
  ['NATIONAL CHAR', 'char'],
  ['NCHAR VARYING', 'varchar'],
  ['NCHAR VARCHAR', 'varchar'],
  ['CHARACTER VARYING', 'varchar'],
  ['CHAR VARYING', 'varchar'],
  ['LONG CHARACTER VARYING', 'mediumtext'],
  ['LONG CHAR VARYING', 'mediumtext'],
  ['LONG VARCHAR', 'mediumtext'],
  ['LONG VARBINARY', 'mediumblob'],
] as const

function readSignedness(from: Tokens): string {
  from.skip('SIGNED')
  if (from.skip('UNSIGNED')) return ' unsigned'
  return from.skip('ZEROFILL') ? ' zerofill' : ''
}

/** Formats a token of a type. ENUM and SET labels lose their trailing spaces, as they do on the server. */
function formatToken({ kind, text }: Token): string {
  return kind === 'text' ? `'${text.replace(/ +$/, '').replaceAll('\\', '\\\\').replaceAll("'", "''")}'` : text
}

interface Attributes {
  isOptional: boolean
  isPrimary: boolean
  isNumbered: boolean
  hasDefault: boolean
  isGenerated: boolean
  charset: string | null
  default: string | null
  after: string | null
}

function readAttributes(from: Tokens, type: SqlType): Attributes {
  const found: Attributes = {
    isOptional: true,
    isPrimary: false,
    isNumbered: false,
    hasDefault: false,
    isGenerated: false,
    charset: null,
    default: null,
    after: null,
  }
  while (from.next !== null) {
    if (from.skip('NOT', 'NULL')) found.isOptional = false
    else if (from.skip('SERIAL', 'DEFAULT', 'VALUE')) found.isNumbered = true
    // Skip these phrases, so that their second word is not mistaken for a primary key or a column default.
    else if (from.skip('UNIQUE', 'KEY') || from.skip('SET', 'DEFAULT')) continue
    else if (from.skip('REFERENCES')) from.name()
    else if (from.skip('DEFAULT')) {
      found.hasDefault = !from.startsWith('NULL')
      found.default = readDefault(from, type)
    } else if (from.skip('AS')) found.isGenerated = true
    else if (from.skip('KEY')) found.isPrimary = true
    else if (from.skip('AUTO_INCREMENT')) found.isNumbered = true
    else if (from.skip('CHARACTER', 'SET') || from.skip('CHAR', 'SET') || from.skip('CHARSET'))
      found.charset = from.name()?.toLowerCase() ?? null
    else if (from.skip('COLLATE')) found.charset ??= collationCharset(from.name() ?? '')
    else if (from.skip('ASCII')) found.charset = 'latin1'
    else if (from.skip('UNICODE')) found.charset = 'ucs2'
    else if (from.skip('BYTE')) found.charset = 'binary'
    else if (from.skip('FIRST')) found.after = ''
    else if (from.skip('AFTER')) found.after = from.name()
    // Anything in parentheses belongs to an expression.
    else if (from.group() === null) from.take()
  }
  return found
}

/** The character set of a collation. */
export function collationCharset(collation: string): string {
  const name = collation.toLowerCase().split('_')[0] ?? ''
  return name === 'utf8' ? 'utf8mb3' : name
}

/** Finds the character set in a table's options, or returns null if there is none. */
export function tableCharset(from: Tokens): string | null {
  while (from.next !== null) {
    const isName = from.skip('CHARSET') || from.skip('CHAR', 'SET') || from.skip('CHARACTER', 'SET')
    if (!isName && !from.skip('COLLATE')) from.take()
    else {
      from.skip('=')
      const name = from.name() ?? ''
      return isName ? name.toLowerCase() : collationCharset(name)
    }
  }
  return null
}
