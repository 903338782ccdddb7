import { encodeBatch } from '@millrace/records'
import type { ConsumedRecord, Consumer } from '../../src/index.ts'
import type { FakeCluster } from '../fake-cluster.ts'
import { numbered } from '../numbered-records.ts'

export const TOPIC = 'orders'

export function batch(
  values: readonly string[],
  options: Parameters<typeof encodeBatch>[1] = {},
  from = 1_000,
): Uint8Array {
  return encodeBatch(
    values.map((value, at) => ({ timestamp: from + at, key: null, value: Buffer.from(value) })),
    options,
  )
}

/** Appends `batches` batches of `size` consecutively numbered records each. */
export function fill(cluster: FakeCluster, batches: number, size: number, partition = 0): void {
  for (let at = 0; at < batches; at++) cluster.append(TOPIC, partition, batch(numbered(size, at * size)))
}

export function text({ value }: ConsumedRecord): string {
  return Buffer.from(value ?? []).toString()
}

export async function readAll(consumer: Consumer): Promise<ConsumedRecord[]> {
  const records: ConsumedRecord[] = []
  for await (const record of consumer) records.push(record)
  return records
}

export async function take(consumer: Consumer, count: number): Promise<ConsumedRecord[]> {
  const records: ConsumedRecord[] = []
  for await (const record of consumer) if (records.push(record) === count) break
  return records
}

export const END = { assign: [{ topic: TOPIC }], until: 'end' as const }
