import type { TestCluster } from '@millrace/testing'
import type { LoggedRecord, NewRecord, Preview, RegistryLog } from '../../src/topic/registry-log.ts'
import { decodeKey, encodeKey, type SchemaKey } from '../../src/topic/schema-key.ts'
import { topicLog, type TopicLogOptions } from '../../src/topic/topic-log.ts'

/** An open log, with the records that it has applied. */
export interface OpenedLog extends RegistryLog, AsyncDisposable {
  readonly applied: LoggedRecord[]
  readonly broken: { readonly offset: number; readonly reason: string }[]
  readonly restarts: number
}

export async function openLog(
  { client }: Pick<TestCluster, 'client'>,
  options: Partial<TopicLogOptions> & { readonly topic: string },
): Promise<OpenedLog> {
  const applied: LoggedRecord[] = []
  const broken: { offset: number; reason: string }[] = []
  let restarts = 0
  const open = topicLog({ client, group: options.topic, timeoutMs: 60_000, ...options })
  const log = await open(
    (record) => applied.push(record),
    (offset, reason) => broken.push({ offset, reason }),
    () => {
      restarts++
      applied.length = 0
    },
    previewIn(applied),
  )
  return {
    applied,
    broken,
    get restarts() {
      return restarts
    },
    current: () => log.current(),
    isMirrored: () => log.isMirrored(),
    write: (decide) => log.write(decide),
    close: () => log.close(),
    [Symbol.asyncDispose]: () => log.close(),
  }
}

/** A `Preview` that temporarily appends the unwritten records to `records`. */
export function previewIn(records: LoggedRecord[]): Preview {
  return (added, offset) => {
    const before = records.length
    for (const [at, { key: written, value }] of added.entries()) {
      const keyBytes = written instanceof Uint8Array ? written : encodeKey(written)
      records.push({ offset: offset + at, keyBytes, key: decodeKey(keyBytes), value })
    }
    return () => (records.length = before)
  }
}

export function schemaKey(subject: string, version: number): SchemaKey {
  return { keytype: 'SCHEMA', subject, version, magic: 1 }
}

export function schema(subject: string, version: number, id = version): NewRecord {
  const value = { subject, version, id, schema: '"string"', deleted: false }
  return { key: schemaKey(subject, version), value }
}
