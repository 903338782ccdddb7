import { getOrInsert, type Uuid, uuidFromBytes, uuidToBytes } from '@millrace/base'
import {
  baseOffset,
  codec,
  crcMatches,
  encodeGap,
  inflateStored,
  InvalidBatch,
  isControl,
  isScheduledDelivery,
  lastOffset,
  leaderEpoch,
  MAX_INFLATED_BYTES,
  producerId,
  readInt32,
  recordCount,
  RecordFilter,
  RecordReader,
  recordsSection,
  toggleScheduledDelivery,
  writeInt32,
} from '@millrace/records'
import { filteredBatch, withoutRecords } from '../compaction/filtered-batch.ts'
import { sipHash } from '../compaction/siphash.ts'

/** Where a partition ended. An erasure covers all earlier leader epochs, and the lower offsets of this one. */
export interface ErasureEnd {
  readonly epoch: number
  readonly endOffset: number
}

/** Says which records of a topic an erasure removes, without holding their keys. */
export interface ErasureRule {
  readonly secret: Uuid
  /** The hashes of prefixes, grouped by their length. The length -1 stands for whole keys. */
  readonly hashes: readonly { readonly prefixLength: number; readonly values: readonly Uuid[] }[]
  /** The header that holds the key, or null for the record's own key. */
  readonly keyHeader: string | null
  /** Unless this is empty, a record must have one of these headers. */
  readonly headers: readonly { readonly key: string; readonly value: string }[]
  /** The number of bytes at the end of each key that are not compared. */
  readonly keySuffixBytes: number
  readonly keepsTombstones: boolean
  /** Unless this is empty, a record's offset must also be below the entry of its partition. */
  readonly before: readonly number[]
  /** The end of each partition, by its number. */
  readonly ends: readonly ErasureEnd[]
}

/** The rules that hash the same bytes with the same secret. */
interface Lookup {
  readonly secret: Int32Array
  readonly keyHeader: string | null
  readonly keySuffixBytes: number
  readonly prefixLength: number
  /** The first words of the hashes, which rule out most keys without an allocation. */
  readonly words: Set<number>
  readonly rules: Map<Uuid, ErasureRule[]>
}

const digest = new Int32Array(4)
const scratch = new Uint8Array(16)

/** Returns the keyed hash by which an erasure names a key or prefix. */
export function erasureHash(secret: Uuid, key: Uint8Array): Uuid {
  sipHash(secretWords(secret), key, digest)
  return digestId()
}

/**
 * Removes the erased records from the batches of one topic. Each batch is rewritten on its own, and keeps its offsets,
 * leader epoch and producer. Replicas thus keep the same batches and producer state.
 */
export class Eraser {
  readonly #rules: readonly ErasureRule[]
  readonly #ends = new Map<number, ErasureEnd>()
  #lookups: readonly Lookup[] | null = null

  constructor(rules: readonly ErasureRule[]) {
    this.#rules = rules
  }

  /** Returns an eraser of the same keys that covers all records, which are passed as those of partition 0. */
  withoutEnds(): Eraser {
    return new Eraser(this.#rules.map((rule) => ({ ...rule, before: [], ends: [{ epoch: Infinity, endOffset: 0 }] })))
  }

  /** The last of the rules' ends in a partition. */
  endOf(partition: number): ErasureEnd {
    const later = (end: ErasureEnd, { ends }: ErasureRule): ErasureEnd => {
      const other = ends[partition]
      return other !== undefined && precedes(end.epoch, end.endOffset, other) ? other : end
    }
    return getOrInsert(this.#ends, partition, () => this.#rules.reduce(later, { epoch: -1, endOffset: 0 }))
  }

  /** Whether the batch was written before an erasure. Once it is false, it is false for the rest of a log. */
  covers(partition: number, batch: Uint8Array): boolean {
    return precedes(leaderEpoch(batch, 0), baseOffset(batch, 0), this.endOf(partition))
  }

  /** Whether the batch may have erased records, judging by its header. */
  mustRead(partition: number, batch: Uint8Array): boolean {
    return recordCount(batch, 0) > 0 && !isControl(batch, 0) && this.covers(partition, batch)
  }

  /**
   * Returns the batch without its erased records, or the batch itself if it has none. `section` has its decompressed
   * records. Throws `InvalidBatch` if they cannot be read.
   */
  erase(partition: number, batch: Uint8Array, section?: Uint8Array): Uint8Array {
    if (!this.mustRead(partition, batch)) return batch
    const records = section ?? inflate(batch)
    const epoch = leaderEpoch(batch, 0)
    const reader = new RecordReader(batch, 0, records, { roundsTimes: true })
    do if (!reader.next()) return batch
    while (!this.#isErased(partition, epoch, reader))
    const filter = new RecordFilter(batch, records)
    while (filter.reader.next()) if (!this.#isErased(partition, epoch, filter.reader)) filter.keep()
    return filter.count === 0 ? emptiedBatch(batch) : withFlagsOf(batch, filteredBatch(batch, filter))
  }

  /** Like `erase`, but returns null for a batch that is damaged or cannot be read. */
  tryErase(partition: number, batch: Uint8Array, section?: Uint8Array): Uint8Array | null {
    try {
      const erased = this.erase(partition, batch, section)
      // A rewritten batch has a new checksum, which would hide the damage.
      return erased === batch || crcMatches(batch, 0) ? erased : null
    } catch (error) {
      if (error instanceof InvalidBatch) return null
      throw error
    }
  }

  #isErased(partition: number, epoch: number, record: RecordReader): boolean {
    this.#lookups ??= buildLookups(this.#rules)
    for (const { secret, keyHeader, keySuffixBytes, prefixLength, words, rules } of this.#lookups) {
      const key = keyHeader === null ? record.key : headerOf(record, keyHeader)
      if (key === null || key.length - keySuffixBytes < Math.max(0, prefixLength)) continue
      const length = prefixLength < 0 ? key.length - keySuffixBytes : prefixLength
      sipHash(secret, length === key.length ? key : key.subarray(0, length), digest)
      if (!words.has(digest[0] as number)) continue
      for (const rule of rules.get(digestId()) ?? [])
        if (precedes(epoch, record.offset, rule.ends[partition]) && applies(rule, partition, record)) return true
    }
    return false
  }
}

/** Removes all records from a batch, whose producer and offsets stay. It need not be able to read them. */
export function emptiedBatch(batch: Uint8Array): Uint8Array {
  if (producerId(batch, 0) >= 0) return withFlagsOf(batch, withoutRecords(batch))
  const offsets = { baseOffset: baseOffset(batch, 0), lastOffset: lastOffset(batch, 0) }
  return encodeGap({ ...offsets, leaderEpoch: leaderEpoch(batch, 0) })
}

/** Says that a batch may have erased records, although none can be found. */
export function describeUnreadable(batch: Uint8Array): string {
  return `the keys of the batch at offset ${baseOffset(batch, 0)} cannot be read, so it may have erased records`
}

function withFlagsOf(original: Uint8Array, batch: Uint8Array): Uint8Array {
  if (isScheduledDelivery(original, 0)) toggleScheduledDelivery(batch, 0)
  return batch
}

function precedes(epoch: number, offset: number, end: ErasureEnd | undefined): boolean {
  return end !== undefined && (epoch < end.epoch || (epoch === end.epoch && offset < end.endOffset))
}

function applies({ keepsTombstones, before, headers }: ErasureRule, partition: number, record: RecordReader): boolean {
  if (before.length > 0 && record.offset >= (before[partition] ?? 0)) return false
  if (keepsTombstones && record.value === null) return false
  const has = (wanted: ErasureRule['headers'][number]): boolean =>
    record.headers.some(
      ({ key, value }) => key === wanted.key && value !== null && Buffer.from(wanted.value).equals(value),
    )
  return headers.length === 0 || headers.some(has)
}

function headerOf(record: RecordReader, name: string): Uint8Array | null {
  return record.headers.findLast(({ key }) => key === name)?.value ?? null
}

function inflate(batch: Uint8Array): Uint8Array {
  // An unknown codec leaves bytes that are not records, so the reader rejects them.
  return inflateStored(codec(batch, 0) ?? 'none', recordsSection(batch, 0), MAX_INFLATED_BYTES)
}

function buildLookups(all: readonly ErasureRule[]): readonly Lookup[] {
  const lookups = new Map<string, Lookup>()
  for (const rule of all)
    for (const { prefixLength, values } of rule.hashes) {
      const { secret, keyHeader, keySuffixBytes } = rule
      const id = JSON.stringify([secret, keyHeader, keySuffixBytes, prefixLength])
      const { words, rules } = getOrInsert(lookups, id, () => ({
        secret: secretWords(secret),
        keyHeader,
        keySuffixBytes,
        prefixLength,
        words: new Set<number>(),
        rules: new Map<Uuid, ErasureRule[]>(),
      }))
      for (const hash of values) {
        uuidToBytes(hash, scratch)
        words.add(readInt32(scratch, 0))
        getOrInsert(rules, hash, () => []).push(rule)
      }
    }
  return [...lookups.values()]
}

function secretWords(secret: Uuid): Int32Array {
  uuidToBytes(secret, scratch)
  return Int32Array.from(digest, (_, at) => readInt32(scratch, 4 * at))
}

function digestId(): Uuid {
  for (const [at, word] of digest.entries()) writeInt32(scratch, 4 * at, word)
  return uuidFromBytes(scratch, 0)
}
