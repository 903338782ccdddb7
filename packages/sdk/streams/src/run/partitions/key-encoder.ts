import { type ConsumedRecord, type Format, partitionOfKey, text } from '@millrace/client'
import { isEnvironmentError } from '../../errors.ts'
import type { Partitioner, SourceNode } from '../../graph/node.ts'
import type { KeyFunction } from '../../graph/placement.ts'
import { orNothing } from '../../steps/tables.ts'
import { bytes as raw, JSON_FORMAT } from '../../task/as-read.ts'
import { withFieldOrder, withSortedFields } from '../../task/keys.ts'
import { forState } from '../../task/state-format.ts'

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

/** Computes the bytes of a topic's keys that a `KeyFunction` hashes. */
export class KeyEncoder {
  private readonly source: SourceNode
  private readonly keyFunction: Partial<KeyFunction>
  private readonly withSchema: ((key: unknown) => Uint8Array) | undefined
  private readonly stateFormat: Format<unknown>

  private constructor(source: SourceNode, keyFunction: Partial<KeyFunction>, withSchema: KeyEncoder['withSchema']) {
    this.source = source
    this.keyFunction = keyFunction
    this.withSchema = withSchema
    this.stateFormat = forState(source.key)
  }

  static async load(source: SourceNode, keyFunction: Partial<KeyFunction>): Promise<KeyEncoder> {
    const { encoding } = keyFunction
    const context = { topic: source.topic, part: 'key' } as const
    const withSchema = typeof encoding === 'number' ? await source.key.schemaIds?.encoder(encoding, context) : undefined
    return new KeyEncoder(source, keyFunction, withSchema)
  }

  /** Returns null for each record whose key is missing or cannot be decoded. */
  async ofRecords(records: readonly Keyed[]): Promise<(Uint8Array | null)[]> {
    const { encoding } = this.keyFunction
    if (encoding === undefined) return records.map(({ key }) => key)
    if (encoding === 'json') return records.map(({ key }) => key && this.respell(key))
    const keys = await decodeKeys(this.source.key, records)
    return keys.map((key) => (key === null ? null : orNothing(() => this.ofKey(key)).value))
  }

  ofKey(given: unknown): Uint8Array {
    const { encoding, fields } = this.keyFunction
    const context = { topic: this.source.topic, part: 'key' } as const
    if (encoding === undefined) return this.stateFormat.encode(given, context)
    if (encoding === 'json') return this.respell(this.stateFormat.encode(given, context))
    const key = withFieldOrder(withSortedFields(given), fields)
    // A key that the schema cannot represent has never been written with it, so any fixed encoding will do.
    return orNothing(() => this.withSchema?.(key)).value ?? this.stateFormat.encode(key, context)
  }

  /** Works without the key format of the application, so that a version with another format finds the same task. */
  private respell(key: Uint8Array): Uint8Array {
    if (hasOneSpelling(key)) return key
    const { fields, isSpaced, isAscii } = this.keyFunction
    const rewrite = () => JSON_FORMAT.encode(withFieldOrder(withSortedFields(JSON_FORMAT.decode(key)), fields))
    const compact = orNothing(rewrite).value
    if (compact === null || (isSpaced !== true && isAscii !== true)) return compact ?? key
    let json = text.decode(compact)
    if (isSpaced) json = json.replaceAll(/("(?:[^"\\]|\\.)*")|[:,]/g, (part, string?: string) => string ?? `${part} `)
    if (isAscii) json = json.replaceAll(/[^ -~]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`)
    return text.encode(json)
  }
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
  encoder: KeyEncoder,
  { partitioner, partitions }: KeyFunction,
  records: readonly (Keyed & { readonly partition: number })[],
): Promise<number[]> {
  const keys = partitions === 1 || partitioner === 'custom' ? [] : await encoder.ofRecords(records)
  return records.map(({ partition }, at) => {
    const key = keys[at]
    return key ? partitionBy(partitioner, key, partitions) : partition % partitions
  })
}
