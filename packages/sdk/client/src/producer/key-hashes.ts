import { crc32 } from 'node:zlib'

const M = 0x5bd1e995
const SEED = 0x9747b28c

/** The murmur2 hash of `bytes[from, to)` as an int32, computed as in Kafka's Java client. */
export function murmur2(bytes: Uint8Array, from = 0, to: number = bytes.length): number {
  const length = to - from
  let hash = SEED ^ length
  const whole = from + (length & ~3)
  for (let at = from; at < whole; at += 4) {
    let word =
      (bytes[at] as number) |
      ((bytes[at + 1] as number) << 8) |
      ((bytes[at + 2] as number) << 16) |
      ((bytes[at + 3] as number) << 24)
    word = Math.imul(word, M)
    word = Math.imul(word ^ (word >>> 24), M)
    hash = Math.imul(hash, M) ^ word
  }
  const rest = to - whole
  if (rest >= 3) hash ^= (bytes[whole + 2] as number) << 16
  if (rest >= 2) hash ^= (bytes[whole + 1] as number) << 8
  if (rest >= 1) hash = Math.imul(hash ^ (bytes[whole] as number), M)
  hash = Math.imul(hash ^ (hash >>> 13), M)
  return hash ^ (hash >>> 15)
}

/** The partition of a key, by default the same as in Kafka's default partitioner. */
export function partitionOfKey(key: Uint8Array, partitions: number, hash: keyof typeof KEY_HASHES = 'murmur2'): number {
  return KEY_HASHES[hash](key, key.length) % partitions
}

/**
 * The hash of KafkaJS 1 and of the LegacyPartitioner of KafkaJS 2. It is murmur2 with two bugs: floating-point
 * multiplication loses low bits, and trailing bytes are added twice. Both must stay, because applications rely on the
 * resulting partitions.
 */
function legacyMurmur2(bytes: Uint8Array, length: number): number {
  const byte = (at: number): number => (at < length ? (bytes[at] as number) : 0)
  let hash = SEED ^ length
  for (let at = 0; at < length; at += 4) {
    let word = (byte(at) + (byte(at + 1) << 8) + (byte(at + 2) << 16) + (byte(at + 3) << 24)) * M
    word ^= word >>> 24
    hash = (hash * M) ^ (word * M)
  }
  const whole = length & ~3
  if (length > whole) hash = (hash ^ (byte(whole + 2) << 16) ^ (byte(whole + 1) << 8) ^ byte(whole)) * M
  hash = (hash ^ (hash >>> 13)) * M
  return hash ^ (hash >>> 15)
}

/** Hashes the key in `bytes[0, length)`. The partition is the hash modulo the partition count. */
export type KeyHash = (bytes: Uint8Array, length: number) => number

export const KEY_HASHES = {
  /** Compatible with Kafka's Java client, KafkaJS 2 and librdkafka's `murmur2_random`. */
  murmur2: (bytes, length) => murmur2(bytes, 0, length) & 0x7fffffff,
  /** Compatible with `consistent_random`, librdkafka's default partitioner. */
  crc32: (bytes, length) => crc32(bytes.subarray(0, length)),
  'kafkajs-legacy': (bytes, length) => legacyMurmur2(bytes, length) & 0x7fffffff,
} as const satisfies Readonly<Record<string, KeyHash>>
