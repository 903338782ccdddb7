import { randomBytes } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { crc32 } from 'node:zlib'
import type { Client } from '@millrace/client'

export const PARTITIONS = [0, 1, 2]
export const RECORD_BYTES = 1_000
const RECORDS_PER_CALL = 1_000

/** A summary of the records that the cluster acknowledged. */
export interface Filled {
  readonly topic: string
  /** The number of records per partition. */
  readonly records: number
  /** The total size of all values. */
  readonly bytes: number
  readonly seconds: number
  /** The digest of each partition. */
  readonly digests: readonly number[]
}

/** A partition's digest is the CRC-32 of each record's decimal offset and value, in order. */
export function digestWith(digest: number, offset: number, value: Uint8Array): number {
  return crc32(value, crc32(String(offset), digest))
}

/** Writes random values to an empty topic. The rate does not depend on the progress of the uploads. */
export async function fill(
  client: Client,
  topic: string,
  { bytes, bytesPerSecond }: { readonly bytes: number; readonly bytesPerSecond: number },
): Promise<Filled> {
  await using producer = client.producer()
  const roundBytes = PARTITIONS.length * RECORDS_PER_CALL * RECORD_BYTES
  const rounds = Math.ceil(bytes / roundBytes)
  const startMs = performance.now()
  const write = async (partition: number): Promise<number> => {
    let digest = 0
    for (let round = 0; round < rounds; round++) {
      await sleep(Math.max(0, startMs + (1_000 * round * roundBytes) / bytesPerSecond - performance.now()))
      const block = randomBytes(RECORDS_PER_CALL * RECORD_BYTES)
      const valueAt = (at: number): Buffer => block.subarray(at * RECORD_BYTES, (at + 1) * RECORD_BYTES)
      const records = Array.from({ length: RECORDS_PER_CALL }, (_, at) => ({ topic, partition, value: valueAt(at) }))
      for (const [at, { offset }] of (await producer.sendAll(records)).entries())
        digest = digestWith(digest, offset, valueAt(at))
    }
    return digest
  }
  const digests = await Promise.all(PARTITIONS.map(write))
  const seconds = (performance.now() - startMs) / 1_000
  return { topic, records: rounds * RECORDS_PER_CALL, bytes: rounds * roundBytes, seconds, digests }
}
