import type { Readable } from 'node:stream'
import type { Data } from '@millrace/connect'
import type { Limits } from './limits.ts'

/** An object that is read. All requests fail if it was replaced meanwhile. */
export interface ObjectFile {
  readonly key: string
  readonly size: number
  /** Whether the sink has written it, so that its name identifies its content. */
  readonly isOfSink: boolean
  readonly settings: TextSettings
  readonly limits: Limits
  /** Its whole content. */
  stream(): Promise<Readable>
  /** The bytes from `start` to before `end`. */
  slice(start: number, end: number): Promise<Uint8Array>
  /** Called before the first record if the file stores the offsets of its records. */
  reportOffsets(offsets: string): void
  /** Logs a warning about the object. */
  warn(message: string): void
}

/** The text format, where it cannot be detected from the content. */
export interface TextSettings {
  readonly encoding: string | null
  /** Of the fields in CSV. */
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
 * Reads the records of an object in order, without having all in memory. A record is decoded when the function is called, which throws if it is corrupt,
 * and returns null for a row that yields no record but is counted as one.
 */
export type Reader = (file: ObjectFile) => AsyncIterable<() => Data | null>
