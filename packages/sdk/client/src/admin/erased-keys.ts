// The keys of an erasure as people name them, for the tools that look for their other encodings.
import { isUtf8 } from 'node:buffer'
import { asBuffer, isJsonObject, parseExactJson, toChunks } from '@millrace/base'
import { MAX_ERASED_KEYS } from '@millrace/protocol'
import type { ErasureSelection } from './erasure.ts'

/** Divides keys and prefixes among as many erasures as they need. */
export function toSelections(
  target: Omit<ErasureSelection, 'keys' | 'prefixes'>,
  keys: readonly Uint8Array[],
  prefixes: readonly Uint8Array[],
): readonly ErasureSelection[] {
  const items = [
    ...prefixes.map((bytes) => ({ bytes, isPrefix: true })),
    ...keys.map((bytes) => ({ bytes, isPrefix: false })),
  ]
  return Array.from(toChunks(items, MAX_ERASED_KEYS), (chunk) => ({
    ...target,
    keys: chunk.filter(({ isPrefix }) => !isPrefix).map(({ bytes }) => bytes),
    prefixes: chunk.filter(({ isPrefix }) => isPrefix).map(({ bytes }) => bytes),
  }))
}

/**
 * Returns one text for all spellings of a key: a JSON string without its quotes, and other JSON without spaces and
 * with sorted fields. A bare number stays as it is, because `1.10` and `1.1` may be different IDs.
 */
export function keyMeaning(text: string): string {
  if (!/^\s*["[{]/.test(text)) return text
  const sorted = (_name: string, value: unknown): unknown =>
    isJsonObject(value) ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1))) : value
  const value = parseExactJson(text) ?? text
  return typeof value === 'string' ? value : JSON.stringify(value, sorted)
}

/**
 * Returns a test of whether a key, given as its `keyMeaning`, has a prefix. If that is the start of a JSON object, the
 * key may have its fields in any order.
 */
export function prefixTest(prefix: string): (meaning: string) => boolean {
  if (!prefix.startsWith('{')) return (meaning) => meaning.startsWith(prefix)
  const start = prefix.replaceAll(/("(?:[^"\\]|\\.)*"?)|\s+/g, '$1')
  const [firstField = ''] = start.slice(1).split(/[,{]/)
  const position = (name: string): number => start.indexOf(`${JSON.stringify(name)}:`) >>> 0
  const ordered = (_name: string, value: unknown): unknown =>
    isJsonObject(value)
      ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => position(a) - position(b)))
      : value
  return (meaning) =>
    meaning.startsWith(prefix) ||
    (meaning.includes(firstField) && JSON.stringify(parseExactJson(meaning) ?? null, ordered).startsWith(start))
}

/** Bytes that are not UTF-8 become a text that no other bytes become. */
export function keyAsText(bytes: Uint8Array): string {
  return isUtf8(bytes) ? asBuffer(bytes).toString() : `\uD800${asBuffer(bytes).toString('latin1')}`
}
