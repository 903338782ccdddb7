import type { ConsumedRecord } from '@millrace/client'
import { Decimal, Instant, type RecordValue } from '@millrace/registry'
import { hasFields, shownNamesOf, valueText } from '@millrace/registry/internal'
import type { Scalar } from './comparing/comparison.ts'
import { heldNumber } from './comparing/numbers.ts'
import { hexText, parseJson, textOrBytes } from './decoding/plain-values.ts'
import type { PartValue, RecordDecoder, RecordPart } from './decoding/record-decoder.ts'
import type { Gap } from './notes.ts'

/** The names and positions that lead to a field. A negative position counts from the end of a list. */
export type FieldPath = readonly (string | number)[]

/** A record as seen by SQL queries and search filters. The key and value are decoded lazily and cached. */
export class RecordView {
  readonly record: ConsumedRecord
  readonly decoder: RecordDecoder
  private key: PartValue | undefined
  private value: PartValue | undefined
  private withoutFields: readonly RecordPart[] = []
  private warning: (() => string) | null = null

  constructor(record: ConsumedRecord, decoder: RecordDecoder) {
    this.record = record
    this.decoder = decoder
  }

  read(part: RecordPart): PartValue {
    return (this[part] ??= this.decoder.read(this.record, part))
  }

  /**
   * Returns the key or value as displayed: JSON, unquoted text or hex. Returns null for a tombstone or undecodable
   * data.
   */
  text(part: RecordPart): string | null {
    const { value, form, source } = this.read(part)
    if (form === 'bytes') return hexText(value as Uint8Array)
    if (value === null) return form === 'none' ? null : 'null'
    if (typeof value === 'string') return value
    if (source !== null) return source
    if (value instanceof Decimal || value instanceof Instant) return value.text
    return this.written(part, valueText)
  }

  /** Like `text`, but for loading into SQLite. Decimals have no quotes, so that SQL treats them as numbers. */
  sqlText(part: RecordPart): string | null {
    const { value, form } = this.read(part)
    if (form !== 'schema' || !isCompound(value)) return this.text(part)
    return this.written(part, (whole) => valueText(whole, { decimals: 'number' }))
  }

  private written(part: RecordPart, write: (value: RecordValue) => string): string | null {
    try {
      return write(this.read(part).value)
    } catch {
      this[part] = { value: null, form: 'none', error: 'it is nested too deeply', source: null }
      return null
    }
  }

  /**
   * Returns the object or list in which to look up fields. Undefined for data without fields, such as tombstones and
   * text.
   */
  fields(part: RecordPart): RecordValue | undefined {
    const { value, form } = this.read(part)
    if (typeof value !== 'string') return isCompound(value) ? value : undefined
    // A string decoded with a schema often contains JSON.
    const json = parseJson(value)
    if ('value' in json) return isCompound(json.value) ? json.value : undefined
    if (form !== 'json' && !this.withoutFields.includes(part)) this.withoutFields = [...this.withoutFields, part]
    return undefined
  }

  /**
   * Looks up a field in the key or value, like SQL's `->>`. Returns null if the field is missing, or undefined if the
   * key or value has no fields at all. With `form: 'text'`, booleans and decimals are returned as text, as `like`
   * requires.
   */
  field(part: RecordPart, path: FieldPath, form?: 'text'): Scalar | null | undefined {
    let found = this.fields(part)
    if (found === undefined) return undefined
    for (const step of path) found = getField(found, step)
    if (form === 'text' && (typeof found === 'boolean' || found instanceof Decimal)) return String(found)
    try {
      return toScalar(found)
    } catch {
      this.warning ??= () => 'A field is nested too deeply to be compared.'
      return undefined
    }
  }

  /** Returns the value of the last header with this name. */
  header(name: string): string | null {
    const named = this.record.headers.filter(({ key }) => key === name)
    if (named.length > 1) this.warn(() => `A record has several headers named ${name}. Only the last one is compared.`)
    return headerText(named.at(-1)?.value ?? null)
  }

  /** The decoding error of the key or value, if either was read and failed. */
  get error(): string | null {
    const [key = null, value = null] = [this.key?.error, this.value?.error]
    if (key === null) return value === null ? null : `value: ${value}`
    return value === null ? `key: ${key}` : `key: ${key}; value: ${value}`
  }

  /** Returns why a key or value could not be decoded, or null if it has not been read or is intact. */
  errorOf(part: RecordPart): string | null {
    return this[part]?.error ?? null
  }

  /** Returns the column `error`: why the record cannot be decoded, or else why it does not fit its topic's subject. */
  problem(): string | null {
    for (const part of PARTS) this.read(part)
    const fit = this.decoder.fit(this.record)
    if (fit === null || this.error !== null) return this.error
    if ('misfit' in fit) return fit.misfit
    this.warn(
      () => `Records of ${this.record.topic} were not compared with its subject: ${fit.unchecked.replace(/\.$/, '')}.`,
    )
    return null
  }

  /** Keeps the first warning about a comparison. */
  warn(sentence: () => string): void {
    this.warning ??= sentence
  }

  /** Passes each problem met so far to `onGap`: a key or value that could not be read, or an inexact comparison. */
  report(onGap: (gap: Gap) => void): void {
    const { error, warning } = this
    if (error !== null) onGap({ kind: 'undecoded', reason: error })
    for (const part of PARTS)
      if (this[part]?.form === 'bytes' && this[part].error === null && !this.decoder.isChosen(part))
        onGap({ kind: 'not-utf8', part })
    for (const part of this.withoutFields) onGap({ kind: 'not-json', part })
    if (warning !== null) onGap({ kind: 'inexact', reason: warning() })
  }
}

const PARTS = ['key', 'value'] as const

/** Returns a header value as text, or as hex if it is binary. */
export function headerText(bytes: Uint8Array | null): string | null {
  const found = bytes === null ? null : textOrBytes(bytes)
  return found instanceof Uint8Array ? hexText(found) : found
}

function isCompound(value: RecordValue): boolean {
  return Array.isArray(value) || hasFields(value)
}

/**
 * Looks up one step of a field path, ignoring inherited properties. Protobuf fields are also found by their declared
 * names.
 */
function getField(value: RecordValue, step: string | number): RecordValue {
  if (value instanceof Uint8Array) return step === 'base64' ? Buffer.from(value).toString('base64') : null
  if (Array.isArray(value) && typeof step === 'number') return (value as readonly RecordValue[]).at(step) ?? null
  if (!isCompound(value)) return null
  const fields = value as Readonly<Record<string | number, RecordValue>>
  const name = Object.hasOwn(fields, step) ? step : shownNamesOf(fields)?.get(String(step))
  return name !== undefined && Object.hasOwn(fields, name) ? (fields[name] ?? null) : null
}

function toScalar(value: RecordValue): Scalar | null {
  if (value === null || typeof value === 'string') return value
  if (typeof value === 'boolean') return Number(value)
  if (typeof value === 'number') return Number.isFinite(value) ? value : String(value)
  if (typeof value === 'bigint' || value instanceof Decimal) return heldNumber(String(value))
  return value instanceof Instant ? value.text : valueText(value)
}
