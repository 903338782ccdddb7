import { type ConsumedRecord, type Format, partitionOfKey, text } from '@millrace/client'
import { isEnvironmentError } from '../../errors.ts'
import type { Partitioner, SourceNode } from '../../graph/node.ts'
import type { KeyFunction } from '../../graph/placement.ts'
import { orNothing } from '../../steps/tables.ts'
import { bytes as raw, JSON_FORMAT } from '../../task/as-read.ts'
import { withSortedFields } from '../../task/keys.ts'
import { forState } from '../../task/state-format.ts'
import { inProducersJson, withProducersEncoding } from '../released-state/key-spellings.ts'

export type Keyed = Pick<ConsumedRecord, 'topic' | 'key'> & Partial<Pick<ConsumedRecord, 'headers'>>

/** Returns the partition of a key. The application itself writes topics with `custom` by the client's default. */
export function partitionBy(partitioner: Partitioner, key: Uint8Array, partitions: number): number {
  if (partitioner !== 'fnv1a')
    return partitionOfKey(key, partitions, partitioner === 'custom' ? 'murmur2' : partitioner)
  // This is the default partitioner of Sarama, which takes the absolute value of the signed hash.
  let hash = 0x811c9dc5 | 0
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x01000193)
  return Math.abs(hash) % partitions
}

/** Returns the encoding in which all keys that a format decodes as equal have the same bytes. */
export function canonicalEncoding(format: Format<unknown>): Pick<KeyFunction, 'encoding'> {
  return format === text || format === raw ? {} : { encoding: format === JSON_FORMAT ? 'json' : 'decoded' }
}

/** Returns the function that turns a decoded key into the bytes that a `KeyFunction` hashes. */
export async function keyEncoder(source: SourceNode, how: Partial<KeyFunction>): Promise<(key: unknown) => Uint8Array> {
  const format = forState(source.key)
  const encode = (key: unknown): Uint8Array => format.encode(key, { topic: source.topic, part: 'key' })
  if (how.encoding === undefined) return encode
  if (how.encoding === 'json') return (key) => respell(encode(key), how)
  const encodeSorted = await withProducersEncoding(encode, source, how)
  return (key) => encodeSorted(withSortedFields(key))
}

/** Returns the bytes that a `KeyFunction` hashes, or null for each record whose key is missing or cannot be decoded. */
export async function encodeKeys(
  source: SourceNode,
  how: Partial<KeyFunction>,
  records: readonly Keyed[],
): Promise<(Uint8Array | null)[]> {
  if (how.encoding === undefined) return records.map(({ key }) => key)
  if (how.encoding === 'json') return records.map(({ key }) => key && respell(key, how))
  const [encode, keys] = [await keyEncoder(source, how), await decodeKeys(source.key, records)]
  return keys.map((key) => (key === null ? null : orNothing(() => encode(key)).value))
}

/** Works without the key format of the application, so that a version with another format finds the same task. */
function respell(key: Uint8Array, how: Partial<KeyFunction>): Uint8Array {
  if (hasOneSpelling(key)) return key
  return orNothing(() => inProducersJson(withSortedFields(JSON_FORMAT.decode(key)), how)).value ?? key
}

/** Whether a key consists of digits, or is a JSON string of printable ASCII characters without escapes. */
function hasOneSpelling(key: Uint8Array): boolean {
  if (key[0] !== 0x22) return key.every((byte) => byte >= 0x30 && byte <= 0x39)
  return key.at(-1) === 0x22 && key.every((byte) => byte >= 0x20 && byte < 0x7f && byte !== 0x5c)
}

/** Returns null for each key that is missing or cannot be decoded. Rejects if a schema registry is unavailable. */
export async function decodeKeys(format: Format<unknown>, records: readonly Keyed[]): Promise<unknown[]> {
  const keys: unknown[] = []
  for (const { topic, key, headers = [] } of records)
    try {
      const context = { topic, part: 'key', headers } as const
      const loading = key === null ? undefined : format.prepareDecode?.(key, context)
      if (loading !== undefined) await loading
      keys.push(key && (format.decode(key, context) ?? null))
    } catch (error) {
      if (isEnvironmentError(error)) throw error
      keys.push(null)
    }
  return keys
}

/** Returns the task of each record. That of a record without a usable key follows from its partition. */
export async function findTasks(
  source: SourceNode,
  keyFunction: KeyFunction,
  records: readonly (Keyed & { readonly partition: number })[],
): Promise<number[]> {
  const { partitioner, partitions } = keyFunction
  const keys = partitions === 1 || partitioner === 'custom' ? [] : await encodeKeys(source, keyFunction, records)
  return records.map(({ partition }, at) => {
    const key = keys[at]
    return key ? partitionBy(partitioner, key, partitions) : partition % partitions
  })
}
