import type { InvalidRecordsReport, InvalidRecordWriter } from '@millrace/base'
import type { Format } from '@millrace/client'
import type { TestCluster } from '../../src/index.ts'

export const ORDER = {
  type: 'record',
  name: 'Order',
  namespace: 'shop',
  fields: [{ name: 'item', type: 'string' }],
}
export const VALIDATED = { 'confluent.value.schema.validation': 'true' }
export const PAYLOADS = { ...VALIDATED, 'schema.validation.level': 'payload' }
export const PLAIN_JSON = Buffer.from('{"item":"secret"}')

export async function createTopic(
  { client }: TestCluster,
  name: string,
  configs: Readonly<Record<string, string>> = VALIDATED,
): Promise<void> {
  await client.admin.createTopic({ name, partitions: 1, configs })
}

/** Registers the format's schema for a topic, and encodes a value with it. */
export async function encode<T>(format: Format<T>, topic: string, value: T, part: 'key' | 'value' = 'value') {
  await format.prepareEncode?.(value, { topic, part })
  return Buffer.from(format.encode(value, { topic, part }))
}

/** Returns `stored`, or the reason of the refusal without its topic and partition. */
export function outcome(sending: Promise<unknown>): Promise<string> {
  return sending.then(
    () => 'stored',
    (error: Error & { readonly codeName?: string }) =>
      error.codeName === 'INVALID_RECORD' ? error.message.replace(/^topic \S+ partition \d+: /, '') : String(error),
  )
}

export async function report({ http }: TestCluster): Promise<InvalidRecordsReport> {
  return (await (await fetch(`${http[0]}/invalid-records`)).json()) as InvalidRecordsReport
}

export async function writers(cluster: TestCluster, topic: string): Promise<readonly InvalidRecordWriter[]> {
  return (await report(cluster)).writers.filter((writer) => writer.topic === topic)
}
