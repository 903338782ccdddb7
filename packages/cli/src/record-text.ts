import { asBuffer, terminalText } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import type { DecodedPart, DecodedRecord } from '@millrace/query'
import { isUtf8 } from 'node:buffer'
import { separatorBytes } from './key-separator.ts'

const NEWLINE = Buffer.from('\n')
const TAB = Buffer.from('\t')

/** Bytes in JSON output: a string for UTF-8 text, or a base64 object for binary data. */
export type JsonData = string | { readonly base64: string } | null

export function jsonData(bytes: Uint8Array | null): JsonData {
  if (bytes === null) return null
  const buffer = asBuffer(bytes)
  return isUtf8(buffer) ? buffer.toString('utf8') : { base64: buffer.toString('base64') }
}

type PrintedRecord = ConsumedRecord & Partial<Pick<DecodedRecord, 'decoded'>>

/** Formats each record as a line of JSON. */
export function jsonLines(records: readonly PrintedRecord[]): string {
  return records
    .map((record) => {
      const { topic, partition, offset, timestamp } = record
      return jsonLine({ topic, partition, offset, timestamp }, record)
    })
    .join('')
}

/** Formats a line of JSON that has `fields` followed by the record's content. */
export function jsonLine(fields: object, { key, value, headers, decoded }: PrintedRecord): string {
  const shown = JSON.stringify(headers.map((header) => ({ key: header.key, value: jsonData(header.value) })))
  const parts = `"key":${partText(key, decoded?.key)},"value":${partText(value, decoded?.value)},"headers":${shown}`
  return `${JSON.stringify(fields).slice(0, -1)},${parts}${schemaText('key', decoded?.key)}${schemaText('value', decoded?.value)}}\n`
}

function partText(bytes: Uint8Array | null, decoded: DecodedPart | null = null): string {
  return (decoded?.error === null ? decoded.text : null) ?? JSON.stringify(jsonData(bytes))
}

/** Formats the schema of a key or value, and its decoding error if there was one. */
function schemaText(part: 'key' | 'value', decoded: DecodedPart | null = null): string {
  if (decoded === null) return ''
  const { schemaId } = decoded
  const id = schemaId === null ? '' : `,"${part}SchemaId":${schemaId}`
  return decoded.error === null ? id : `${id},"${part}Error":${JSON.stringify(decoded.error)}`
}

/**
 * Replaces a decoded key or value with its JSON. A decoding failure becomes a JSON object with the error, so that every
 * line stays parseable.
 */
export function asPlainRecord(record: DecodedRecord): ConsumedRecord {
  const plain = (part: 'key' | 'value'): Uint8Array | null => {
    const { [part]: bytes, decoded } = record
    const found = decoded[part]
    if (found === null || bytes === null) return bytes
    if (found.error === null) return Buffer.from(found.text ?? '')
    return Buffer.from(JSON.stringify({ error: found.error, base64: asBuffer(bytes).toString('base64') }))
  }
  return { ...record, key: plain('key'), value: plain('value') }
}

/** The options for printing records as lines. */
export interface LineOptions {
  /** If set, the key is printed too, with this separator between key and value. */
  readonly keySeparator?: string
  readonly headers?: boolean
  /** The text to print for a null key or value. */
  readonly null?: string
}

/** Returns the raw bytes of each value, followed by a newline. */
export function rawLines(records: readonly ConsumedRecord[], options: LineOptions): Buffer {
  const parts: Buffer[] = []
  const between = options.keySeparator === undefined ? null : separatorBytes(options.keySeparator)
  const nothing = Buffer.from(options.null ?? '')
  const bytesOf = (data: Uint8Array | null): Buffer => (data === null ? nothing : asBuffer(data))
  for (const { key, value, headers } of records) {
    if (options.headers === true) parts.push(headerText(headers, bytesOf))
    if (between !== null) parts.push(bytesOf(key), between)
    parts.push(bytesOf(value), NEWLINE)
  }
  return Buffer.concat(parts)
}

/**
 * Like `rawLines`, but safe for a terminal: control characters other than tabs are escaped, so each record stays on one
 * line.
 */
export function terminalLines(records: readonly ConsumedRecord[], options: LineOptions): string {
  return records
    .map((record) => `${terminalText(rawLines([record], options).toString().slice(0, -1), '\t')}\n`)
    .join('')
}

function headerText(headers: ConsumedRecord['headers'], bytesOf: (data: Uint8Array | null) => Buffer): Buffer {
  const parts = headers.flatMap(({ key, value }, at) => [Buffer.from(`${at === 0 ? '' : ','}${key}=`), bytesOf(value)])
  return Buffer.concat([...parts, TAB])
}
