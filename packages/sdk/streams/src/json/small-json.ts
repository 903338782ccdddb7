import { type Format, type FormatContext, json, type PlainFormat } from '@millrace/client'
import { objectReader, type Read, readScalar } from './reader.ts'
import { decodeTyped, encodeTyped } from './typed-json.ts'
import { SMALL_BYTES, writeSmall } from './writer.ts'

/** The maximum number of object shapes (field lists) with a generated reader, per topic or store. */
const MAX_SHAPES = 8
/**
 * When a value does not fit the fast path, this many following values bypass the fast path too. This limits the wasted
 * work for data that never fits.
 */
const BACKOFF = 16

const EXACT: PlainFormat<unknown> = json()
const ROUNDING: PlainFormat<unknown> = json({ lossy: true })

export interface SmallJsonOptions {
  /** Whether values are `typed-json.ts`, which only the application's own topics and stores may hold. */
  readonly keepsTypes?: boolean
  /** Whether all values were computed. A long integer without a mark is then a number, as earlier releases wrote it. */
  readonly isComputed?: boolean
}

/**
 * A faster equivalent of `json()` for small values, for which `JSON.parse` and `JSON.stringify` would take much of a
 * task's time. An instance specializes itself for the field names that it sees, so each topic and store has its own.
 */
export class SmallJson implements PlainFormat<unknown> {
  readonly keepsTypes: boolean
  private readonly plain: PlainFormat<unknown>
  private readonly readers: Read[] = []
  private skippedReads = 0
  private skippedWrites = 0

  constructor({ keepsTypes = true, isComputed = false }: SmallJsonOptions = {}) {
    this.keepsTypes = keepsTypes
    this.plain = isComputed ? ROUNDING : EXACT
  }

  /** Replaces `json()` with a new `SmallJson`, and returns any other format unchanged. */
  static for<T>(format: Format<T>, options?: SmallJsonOptions): Format<T> {
    return format === EXACT ? (new SmallJson(options) as Format<T>) : format
  }

  encode(value: unknown, context?: FormatContext): Uint8Array {
    if (this.skippedWrites > 0) this.skippedWrites--
    else {
      const bytes = writeSmall(value)
      if (bytes !== undefined) return bytes
      this.skippedWrites = BACKOFF
    }
    // Equal keys must have equal bytes, wherever they come from.
    return this.keepsTypes && context?.part !== 'key' ? encodeTyped(value) : EXACT.encode(value)
  }

  decode(bytes: Uint8Array): unknown {
    if (bytes.length > SMALL_BYTES || (this.skippedReads > 0 && this.skippedReads-- > 0)) return this.parse(bytes)
    const known = bytes[0] === 0x7b ? this.readObject(bytes) : readScalar(bytes)
    if (known !== undefined) return known
    const value = this.parse(bytes)
    const read = this.readers.length < MAX_SHAPES && isFlat(value) ? objectReader(Object.keys(value)) : undefined
    if (read === undefined || this.readers.includes(read)) this.skippedReads = BACKOFF
    else this.readers.push(read)
    return value
  }

  private parse(bytes: Uint8Array): unknown {
    return this.keepsTypes ? decodeTyped(bytes, this.plain) : EXACT.decode(bytes)
  }

  /** Tries each reader in turn. The one that matches moves up one position, so frequent shapes are tried first. */
  private readObject(bytes: Uint8Array): unknown {
    const { readers } = this
    for (let at = 0; at < readers.length; at++) {
      const read = readers[at] as Read
      const value = read(bytes)
      if (value === undefined) continue
      if (at > 0) [readers[at - 1], readers[at]] = [read, readers[at - 1] as Read]
      return value
    }
    return undefined
  }
}

function isScalar(value: unknown): boolean {
  return typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)
}

function isFlat(value: unknown): value is Readonly<Record<string, unknown>> {
  if (typeof value !== 'object' || value?.constructor !== Object) return false
  for (const name in value) if (!isScalar((value as Record<string, unknown>)[name])) return false
  return true
}

/** Returns a copy of the value as it is read back from a state store. */
export function throughJson(value: unknown): unknown {
  if (isScalar(value)) return value
  return isFlat(value) ? { ...value } : decodeTyped(encodeTyped(value))
}
