import type { Readable } from 'node:stream'
import type { Data } from '@millrace/connect'
import type { Limits } from './limits.ts'

/** An object that is read. All requests fail if it was replaced meanwhile. */
export interface ObjectFile {
  readonly key: string
  readonly size: number
  /** Whether the sink has written it, so that its name tells what it is. */
  readonly isOfSink: boolean
  readonly settings: TextSettings
  readonly limits: Limits
  /** Its whole content. */
  stream(): Promise<Readable>
  /** The bytes from `start` to before `end`. */
  slice(start: number, end: number): Promise<Uint8Array>
  /** Called before the first record if the file tells the offsets of its records. */
  tellOffsets(offsets: string): void
  /** Writes a line about the object into the log. */
  warn(message: string): void
}

/** How text is written, where the content does not tell it. */
export interface TextSettings {
  readonly encoding: string | null
  /** Of the fields in CSV. */
  readonly separator: string | null
}

const COMPRESSED = /\.(?:gz|zst)$/i

export function isNamedCompressed(key: string): boolean {
  return COMPRESSED.test(key)
}

/** The end of the name that tells the format, in lower case: `json` for `a.JSON.gz`. */
export function endingOf(key: string): string {
  return key.replace(COMPRESSED, '').split('.').at(-1)?.toLowerCase() ?? ''
}

/**
 * Reads the records of an object in order, without having all in memory. A record is decoded when the function is called, which throws if it is damaged,
 * and returns null for a row that is no record but counts as one.
 */
export type Reader = (file: ObjectFile) => AsyncIterable<() => Data | null>
