import { asBuffer, isJsonObject } from '@millrace/base'
import { type Format, type FormatContext, json } from '@millrace/client'
import { keyAsText, keyMeaning } from '@millrace/client/internal'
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
  private readonly prefixes: readonly string[]
  /** The keys that were found in the state, by their text. */
  private readonly found = new Map<string, unknown>()

  /** `formats` are those of the stored keys. They tell which keys the given bytes encode. */
  constructor(given: KeyBytes, formats: readonly Format<unknown>[]) {
    this.given = given
    this.meanings = new Set(given.keys.map((bytes) => keyMeaning(keyAsText(bytes))))
    this.prefixes = given.prefixes.map(keyAsText)
    for (const format of new Set(formats))
      for (const bytes of given.keys)
        try {
          const key = format.decode(bytes, NO_TOPIC)
          if (asBuffer(bytes).equals(format.encode(key, NO_TOPIC))) this.meanings.add(keyMeaning(toText(key)))
        } catch {
          // The bytes are no key of this format.
        }
  }

  /** Whether a stored key is erased. If so, `encode` includes it. */
  readonly matches = (key: unknown): boolean => {
    if (!this.has(key)) return false
    this.found.set(toText(key), key)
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

  private has(key: unknown): boolean {
    if (key === null) return false
    const text = toText(key)
    const meaning = keyMeaning(text)
    return (
      this.meanings.has(meaning) ||
      this.prefixes.some((prefix) => text.startsWith(prefix) || meaning.startsWith(prefix))
    )
  }

  /** Returns null unless the bytes decode to an erased key, because a format may accept a key of another type. */
  private async encodeKey(key: unknown, format: Format<unknown>, context: FormatContext): Promise<Uint8Array | null> {
    try {
      await format.prepareEncode?.(key, context)
      const bytes = Uint8Array.from(format.encode(key, context))
      await format.prepareDecode?.(bytes, context)
      return this.has(format.decode(bytes, context)) ? bytes : null
    } catch (error) {
      if (isEnvironmentError(error)) throw error
      return null
    }
  }
}

function toText(key: unknown): string {
  if (typeof key === 'string') return key
  return key instanceof Uint8Array ? keyAsText(key) : asBuffer(json().encode(key)).toString()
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
  if (!isJsonObject(key) || Object.getPrototypeOf(key) !== Object.prototype) return [key]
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
