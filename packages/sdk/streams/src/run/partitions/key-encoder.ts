import { type ConsumedRecord, type Format, partitionOfKey } from '@millrace/client'
import { asInTasks } from '../../json/small-json.ts'
import { isEnvironmentError } from '../../errors.ts'
import type { SourceNode } from '../../graph/node.ts'
import type { Partitioner, Placement } from '../../graph/placement.ts'
import { orNothing } from '../../steps/tables.ts'
import { withFieldOrder, withSortedFields } from '../../task/keys.ts'
import { extendedJson } from '../../task/state-format.ts'

export type Keyed = Pick<ConsumedRecord, 'topic' | 'key'> & Partial<Pick<ConsumedRecord, 'headers'>>

/** Returns the number whose remainder by the partition count is the partition of a key. */
export function hashOf(partitioner: Partitioner, key: Uint8Array): number {
  if (partitioner !== 'fnv1a') return partitionOfKey(key, 2 ** 32, partitioner)
  // This is the default partitioner of Sarama, which takes the absolute value of the signed hash.
  let hash = 0x811c9dc5 | 0
  for (const byte of key) hash = Math.imul(hash ^ byte, 0x01000193)
  return Math.abs(hash)
}

/** Returns the partition of a key. Unlike the remainder of `hashOf`, this needs no floating-point division. */
export function partitionBy(partitioner: Partitioner, key: Uint8Array, partitions: number): number {
  return partitioner === 'fnv1a' ? hashOf(partitioner, key) % partitions : partitionOfKey(key, partitions, partitioner)
}

/** Computes the bytes of a topic's keys that a `Placement` hashes. Equal keys get equal bytes. */
export class KeyEncoder {
  private readonly source: SourceNode
  /** Encodes a decoded key. It is null if the bytes of the records are hashed as they are. */
  private readonly encode: ((key: unknown) => Uint8Array) | null

  private constructor(source: SourceNode, encode: KeyEncoder['encode']) {
    this.source = source
    this.encode = encode
  }

  static async load(source: SourceNode, { encoding, fields }: Partial<Placement>): Promise<KeyEncoder> {
    if (encoding === undefined) return new KeyEncoder(source, null)
    const context = { topic: source.topic, part: 'key' } as const
    const withSchema = encoding === 'json' ? undefined : await source.key.schemaIds?.encoder(encoding, context)
    return new KeyEncoder(source, (given) => {
      const key = withFieldOrder(withSortedFields(given), fields)
      // A key that the schema cannot represent has never been written with it, so any fixed encoding will do.
      return orNothing(() => withSchema?.(key)).value ?? extendedJson.encode(key)
    })
  }

  /** Returns null for each record whose key is missing or cannot be decoded. */
  async ofRecords(records: readonly Keyed[]): Promise<(Uint8Array | null)[]> {
    const { source, encode } = this
    if (encode === null) return records.map(({ key }) => key)
    return (await decodeKeys(source.key, records)).map((key) => (key === null ? null : encode(key)))
  }

  async ofKey(key: unknown): Promise<Uint8Array> {
    if (this.encode !== null) return this.encode(key)
    const context = { topic: this.source.topic, part: 'key' } as const
    await this.source.key.prepareEncode?.(key, context)
    return asInTasks(this.source.key).encode(key, context)
  }
}

/** Returns null for each key that is missing or cannot be decoded. Rejects if a schema registry is unavailable. */
export async function decodeKeys(format: Format<unknown>, records: readonly Keyed[]): Promise<unknown[]> {
  const keys: unknown[] = []
  for (const { topic, key, headers = [] } of records)
    try {
      const context = { topic, part: 'key', headers } as const
      const loading = key === null ? undefined : format.prepareDecode?.(key, context)
      if (loading !== undefined) await loading
      keys.push(key && (asInTasks(format).decode(key, context) ?? null))
    } catch (error) {
      if (isEnvironmentError(error)) throw error
      keys.push(null)
    }
  return keys
}
