// Prints individual dead letters and scheduled records in a human-readable form.
import { terminalText } from '@millrace/base'
import type { ConsumedRecord } from '@millrace/client'
import type { DecodedPart, DecodedRecord } from '@millrace/query'
import type { ClusterOptions } from './connect.ts'
import { displayName, note } from './output.ts'
import { jsonData } from './record-text.ts'
import type { DecodeOptions } from './schemas/consumed-records.ts'

export type Decoded = DecodedRecord['decoded']
/** A label and its value. A row without a value is not printed. */
export type DetailRow = readonly [string, string | number | null]

const NOT_DECODED: Decoded = { key: null, value: null }

/**
 * Returns a record decoder. With `--json`, records are decoded only if the user requests it. Human-readable output is
 * decoded by default, but falls back to raw bytes if the registry is down, because the user may be investigating that
 * very outage.
 */
export async function openDecoder(
  options: ClusterOptions & DecodeOptions,
): Promise<(record: ConsumedRecord) => Promise<Decoded>> {
  const isRequired = options.decode === true
  if (options.json === true && !isRequired) return async () => NOT_DECODED
  const giveUp = (error: Error): null => {
    if (isRequired) throw error
    note(`Keys and values are not decoded; check --registry. ${displayName(error.message)}`)
    return null
  }
  const { openDecode } = await import('./schemas/consumed-records.ts')
  let decode = await openDecode({ ...options, decode: true }).catch(giveUp)
  return async (record) => {
    const records = await decode?.([record]).catch(giveUp)
    if (records === null) decode = null
    return records?.[0]?.decoded ?? NOT_DECODED
  }
}

export function contentRows(record: Pick<ConsumedRecord, 'key' | 'value' | 'headers'>, decoded: Decoded): DetailRow[] {
  return [
    ['Key', partText(record.key, decoded.key)],
    ['Value', partText(record.value, decoded.value)],
    ...record.headers.map(({ key, value }) => ['Header', `${key}=${dataText(value)}`] as const),
  ]
}

export function detailLines(rows: readonly DetailRow[]): string {
  return rows
    .map(([name, text]) => (text === null ? '' : `${name.padEnd(13)}${terminalText(`${text}`, '\t')}\n`))
    .join('')
}

export function timeText(timestamp: number): string {
  const date = new Date(timestamp)
  return timestamp < 0 || Number.isNaN(date.getTime()) ? '-' : date.toISOString().replace(/\.\d+/, '')
}

export function partText(bytes: Uint8Array | null, decoded: DecodedPart | null): string {
  if (decoded === null) return dataText(bytes)
  return decoded.error === null
    ? (decoded.text ?? dataText(bytes))
    : `${dataText(bytes)} (not decoded: ${decoded.error})`
}

function dataText(bytes: Uint8Array | null): string {
  const data = jsonData(bytes)
  return data === null ? '(null)' : typeof data === 'string' ? data : `(base64) ${data.base64}`
}
