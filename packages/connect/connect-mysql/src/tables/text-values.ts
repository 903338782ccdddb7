import { parseClock, parseInt64 } from '@millrace/connect'
import { compactJson } from '../binlog/json.ts'
import { type InvalidDate, toEpochDays, toEpochMicros } from '../binlog/timestamps.ts'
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
      return (text) => parseInt64(text.toString('latin1'))
    case 'decimal':
      return (text) => (type.isUnsigned ? withoutZerofill(text.toString('latin1')) : text.toString('latin1'))
    case 'float':
      return (text) => Math.fround(Number(text.toString('latin1')))
    case 'date':
      return (text) => parseDate(text.toString('latin1'))
    case 'datetime':
    case 'timestamp':
      return (text) => parseDateTime(text.toString('latin1'))
    case 'time':
      return (text) => parseClock(text.toString('latin1'))
    case 'bit':
      return (bytes) => (bytes.length === 0 ? Buffer.alloc((sizes[0] ?? 1) >> 3) : bytes)
    case 'json':
      return (text) => compactJson(text.toString('utf8'))
    default:
      return (text) => text.toString('utf8')
  }
}

function parseDate(text: string): number | InvalidDate {
  return toEpochDays(Number(text.slice(0, 4)), Number(text.slice(5, 7)), Number(text.slice(8, 10)))
}

function parseDateTime(text: string): number | bigint | InvalidDate {
  return toEpochMicros(parseDate(text), parseClock(text.slice(11) || '00:00:00'))
}

function withoutZerofill(text: string): string {
  return text.replace(/^0+(?=\d)/, '')
}
