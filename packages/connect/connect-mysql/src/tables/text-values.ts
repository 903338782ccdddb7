import { narrowInteger } from '@millrace/cdc'
import { compactJson } from '../binlog/json.ts'
import { toEpochDays, toEpochMicros, timeToMicros } from '../binlog/timestamps.ts'
import { isGeometry, type SqlType } from './sql-type.ts'

const BYTES = ['binary', 'varbinary', 'tinyblob', 'blob', 'mediumblob', 'longblob', 'vector']
const SMALL = ['tinyint', 'smallint', 'mediumint', 'int', 'year', 'double']

/**
 * Creates a parser for the text values in query results and defaults. It returns the same form as the binlog reader.
 */
export function textParser(type: SqlType): (text: Buffer) => unknown {
  const { name, sizes } = type
  if (BYTES.includes(name) || isGeometry(type)) return (bytes) => bytes
  if (SMALL.includes(name)) return (text) => Number(text.toString('latin1'))
  switch (name) {
    case 'bigint':
      return (text) => narrowInteger(BigInt(text.toString('latin1')))
    case 'decimal':
      return (text) => text.toString('latin1')
    case 'float':
      return (text) => Math.fround(Number(text.toString('latin1')))
    case 'date':
      return (text) => parseDate(text.toString('latin1'))
    case 'datetime':
    case 'timestamp':
      return (text) => parseDateTime(text.toString('latin1'))
    case 'time':
      return (text) => parseTime(text.toString('latin1'))
    case 'bit':
      return (bytes) => (bytes.length === 0 ? Buffer.alloc((sizes[0] ?? 1) >> 3) : bytes)
    case 'json':
      return (text) => compactJson(text.toString('utf8'))
    default:
      return (text) => text.toString('utf8')
  }
}

function parseDate(text: string): number | null {
  return toEpochDays(Number(text.slice(0, 4)), Number(text.slice(5, 7)), Number(text.slice(8, 10)))
}

function parseDateTime(text: string): number | bigint | null {
  const days = parseDate(text)
  return days === null ? null : toEpochMicros(days, parseTime(text.slice(11) || '00:00:00'))
}

/** Parses a time such as `-838:59:59.000001` to microseconds. */
function parseTime(text: string): number {
  const isNegative = text.startsWith('-')
  const [hours = '0', minutes = '0', seconds = '0'] = text.slice(isNegative ? 1 : 0).split(':')
  const [whole = '0', fraction = ''] = seconds.split('.')
  const micros = timeToMicros(Number(hours), Number(minutes), Number(whole)) + Number(fraction.padEnd(6, '0'))
  return isNegative ? -micros : micros
}
