// Headers are stored and restored as their raw bytes. A converter would infer their types, and turn 007 into 7.
import { isUtf8 } from 'node:buffer'
import { type Header, headerText, OPTIONAL_BYTES, OPTIONAL_STRING, type Schema, STRING } from '@millrace/connect'

export interface StoredHeader {
  readonly key: string
  readonly value: string | null
  /** `base64` if the value is not valid UTF-8, and otherwise unset. */
  readonly encoding?: 'base64' | null
}

export const STORED_HEADERS: Schema = {
  type: 'array',
  values: {
    type: 'struct',
    fields: [
      { name: 'key', schema: STRING },
      { name: 'value', schema: OPTIONAL_STRING },
      { name: 'encoding', schema: OPTIONAL_STRING },
    ],
  },
}

export function storeHeader(header: Header): StoredHeader {
  // A header added by a transformation has no raw bytes, so use its value.
  const { key, raw = header.value } = header
  if (!(raw instanceof Uint8Array)) return { key, value: headerText(header) }
  const bytes = Buffer.from(raw.buffer, raw.byteOffset, raw.length)
  return isUtf8(bytes) ? { key, value: bytes.toString() } : { key, value: bytes.toString('base64'), encoding: 'base64' }
}

export function restoreHeader({ key, value, encoding }: StoredHeader): Header {
  if (value === null) return { key, schema: OPTIONAL_STRING, value }
  if (encoding !== 'base64') return { key, schema: OPTIONAL_STRING, value, raw: Buffer.from(value) }
  const raw = Buffer.from(value, 'base64')
  return { key, schema: OPTIONAL_BYTES, value: raw, raw }
}
