import type { Readable } from 'node:stream'
import type { Data } from '@millrace/connect'
import type { Limits } from './limits.ts'

/** An S3 object to read. Requests fail if it has been replaced in the meantime. */
export interface ObjectFile {
  readonly key: string
  readonly size: number
  /** Whether the S3 sink wrote the object, so that its name reliably identifies its format. */
  readonly isOfSink: boolean
  readonly settings: TextSettings
  readonly limits: Limits
  /** Streams the object's whole content. */
  stream(): Promise<Readable>
  /** Reads the bytes from `start` (inclusive) to `end` (exclusive). */
  slice(start: number, end: number): Promise<Uint8Array>
  /** Called before the first record if the file stores the offsets of its records. */
  reportOffsets(offsets: string): void
  /** Logs a warning about the object. */
  warn(message: string): void
}

/** Settings for text files whose format cannot be detected from their content. */
export interface TextSettings {
  readonly encoding: string | null
  /** The CSV field separator, or null to detect it. */
  readonly separator: string | null
}

const COMPRESSED = /\.(?:gz|zst)$/i

export function isNamedCompressed(key: string): boolean {
  return COMPRESSED.test(key)
}

/** The extension that identifies the format, in lowercase: `json` for `a.JSON.gz`. */
export function fileExtension(key: string): string {
  return key.replace(COMPRESSED, '').split('.').at(-1)?.toLowerCase() ?? ''
}

/**
 * Streams an object's records in order. Each item is a function that decodes one record, and throws if the record is
 * corrupt. The function returns null for a row that counts toward the offset but yields no record.
 */
export type Reader = (file: ObjectFile) => AsyncIterable<() => Data | null>
