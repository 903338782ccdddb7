import { asBuffer, isJsonObject } from '@millrace/base'
import { type Format, type FormatContext, json } from '@millrace/client'
import { keyAsText, keyMeaning, prefixTest } from '@millrace/client/internal'
import { isEnvironmentError } from '../errors.ts'
import { latin1 } from './keys.ts'

/** Keys and prefixes, as a user has given them or as a topic has them. */
export interface KeyBytes {
  readonly keys: readonly Uint8Array[]
  readonly prefixes: readonly Uint8Array[]
}

const NO_TOPIC: FormatContext = { topic: '', part: 'key' }
/** A repartition topic has the fields of a key in the application's order, so all orders of this many are erased. */
const MAX_PERMUTED_FIELDS = 4

/** The keys of an erasure. Like `millrace erase`, it compares keys as text or JSON in any spelling, or as bytes. */
export class ErasedKeys {
  private readonly given: KeyBytes
  private readonly meanings: Set<string>
  private readonly prefixTests: readonly ((meaning: string) => boolean)[]
  /** The keys that were found in the state or decoded, by their text. */
  private readonly found = new Map<string, unknown>()

  /** `formats` are those of the stored keys. They tell which keys the given bytes encode. */
  constructor(given: KeyBytes, formats: readonly Format<unknown>[]) {
    this.given = given
    this.meanings = new Set(given.keys.map((bytes) => keyMeaning(keyAsText(bytes))))
    this.prefixTests = given.prefixes.map(keyAsText).map(prefixTest)
    for (const format of new Set(formats))
      for (const bytes of given.keys)
        try {
          const key = format.decode(bytes, NO_TOPIC)
          if (asBuffer(bytes).equals(format.encode(key, NO_TOPIC))) this.add(key)
        } catch {
          // The bytes are no key of this format.
        }
  }

  /** Adds the keys that an input with a schema has in these bytes. The application may see other types than a user. */
  async addEncoded(format: Format<unknown>, topic: string, encoded: readonly Uint8Array[]): Promise<void> {
    for (const bytes of encoded) {
      const key = await decodeKey(bytes, format, { topic, part: 'key' })
      if (key !== null) this.add(key)
    }
  }

  /** Whether the bytes of a key in this format tell that it has one of the prefixes. If not, it must be decoded. */
  encodesPrefixes(format: Format<unknown>, topic: string): boolean {
    return this.given.prefixes.every(
      (prefix) => encodePrefix(prefix, format, { topic, part: 'key' }).length > 0 && !keyAsText(prefix).startsWith('{'),
    )
  }

  /** Whether a stored key is erased. If so, `encode` includes it. */
  readonly matches = (key: unknown): boolean => {
    if (!this.has(key)) return false
    this.add(key)
    return true
  }

  /**
   * Returns the bytes of the keys in a format. A topic can still have keys that the state no longer has, so one task of
   * each topic passes `withGiven`.
   */
  async encode(format: Format<unknown>, topic: string, { withGiven }: { withGiven: boolean }): Promise<KeyBytes> {
    const context = { topic, part: 'key' } as const
    const prefixes = this.given.prefixes.flatMap((prefix) => encodePrefix(prefix, format, context))
    const keys = new Map<string, Uint8Array>()
    const candidates = [...this.found.values(), ...(withGiven ? this.given.keys.flatMap(interpretations) : [])]
    for (const key of candidates.flatMap(fieldOrders)) {
      const bytes = await this.encodeKey(key, format, context)
      if (bytes !== null && !prefixes.some((prefix) => startsWith(bytes, prefix))) keys.set(latin1(bytes), bytes)
    }
    return { keys: [...keys.values()], prefixes }
  }

  private add(key: unknown): void {
    this.meanings.add(keyMeaning(toText(key)))
    // A topic with JSON keys spells bytes in another way, and does not decode them as bytes.
    if (isPlainObject(key)) this.meanings.add(keyMeaning(keyAsText(json().encode(key))))
    this.found.set(toText(key), key)
  }

  private has(key: unknown): boolean {
    if (key === null) return false
    const text = toText(key)
    const meaning = keyMeaning(text)
    return (
      this.meanings.has(meaning) ||
      this.prefixTests.some((matches) => matches(meaning) || (text !== meaning && matches(text)))
    )
  }

  /** Returns null unless the bytes decode to an erased key, because a format may accept a key of another type. */
  private async encodeKey(key: unknown, format: Format<unknown>, context: FormatContext): Promise<Uint8Array | null> {
    try {
      await format.prepareEncode?.(key, context)
      const bytes = Uint8Array.from(format.encode(key, context))
      return this.has(await decodeKey(bytes, format, context)) ? bytes : null
    } catch (error) {
      if (isEnvironmentError(error)) throw error
      return null
    }
  }
}

/** Returns null if the bytes are no key of this format. */
export async function decodeKey(bytes: Uint8Array, format: Format<unknown>, context: FormatContext): Promise<unknown> {
  try {
    await format.prepareDecode?.(bytes, context)
    return format.decode(bytes, context) ?? null
  } catch (error) {
    if (isEnvironmentError(error)) throw error
    return null
  }
}

/** Returns a key as `millrace consume --decode` shows it. */
function toText(key: unknown): string {
  if (typeof key === 'string') return key
  return key instanceof Uint8Array ? keyAsText(key) : asBuffer(json().encode(withBase64(key))).toString()
}

function withBase64(part: unknown): unknown {
  if (part instanceof Uint8Array) return { base64: asBuffer(part).toString('base64') }
  if (!isPlainObject(part) || Object.values(part).every((field) => typeof field !== 'object')) return part
  return Object.fromEntries(Object.entries(part).map(([name, field]) => [name, withBase64(field)]))
}

function isPlainObject(key: unknown): key is Record<string, unknown> {
  return isJsonObject(key) && Object.getPrototypeOf(key) === Object.prototype
}

/** The keys of different types that a user may mean by these bytes. */
function interpretations(bytes: Uint8Array): unknown[] {
  const text = keyAsText(bytes)
  const keys: unknown[] = [bytes, text, keyMeaning(text), ...(/^-?\d+$/.test(text) ? [BigInt(text)] : [])]
  try {
    return [...keys, json().decode(bytes)]
  } catch {
    return keys
  }
}

function fieldOrders(key: unknown): unknown[] {
  if (!isPlainObject(key)) return [key]
  const fields = Object.entries(key)
  if (fields.length <= 1 || fields.length > MAX_PERMUTED_FIELDS) return [key]
  return fields.flatMap(([name, value], at) =>
    fieldOrders(Object.fromEntries(fields.toSpliced(at, 1))).map((rest) => ({ [name]: value, ...(rest as object) })),
  )
}

/** Returns the bytes with which the keys of a prefix begin. Only text, bytes and JSON have any. */
function encodePrefix(prefix: Uint8Array, format: Format<unknown>, context: FormatContext): Uint8Array[] {
  const text = keyAsText(prefix)
  const isStart = (start: Uint8Array, key: unknown): boolean => {
    try {
      return startsWith(format.encode(key, context), start)
    } catch {
      return false
    }
  }
  if (isStart(prefix, prefix) || isStart(prefix, text)) return [prefix]
  const quoted = Buffer.from(JSON.stringify(text).slice(0, -1))
  return !isStart(quoted, text) ? [] : text.startsWith('"') ? [quoted] : [quoted, prefix]
}

function startsWith(bytes: Uint8Array, start: Uint8Array): boolean {
  return asBuffer(start).equals(bytes.subarray(0, start.length))
}
