import {
  type Decision,
  encodeRecord,
  type LoggedRecord,
  type OpenRegistryLog,
  type RegistryLog,
} from './registry-log.ts'
import { decodeKey, tryDecodeKey } from './schema-key.ts'

/** An in-memory `_schemas` topic, which several registries can share. */
export class MemoryTopic {
  /** The records by offset, with null where compaction removed a record. */
  private readonly records: ({ readonly key: Uint8Array; readonly value: string | null } | null)[] = []
  private readonly readers = new Set<() => void>()

  append(key: Uint8Array, value: string | null): void {
    this.records.push({ key, value })
    for (const read of this.readers) read()
  }

  /** Keeps only the last record of each key, as the cleaner does, and drops tombstones. Offsets are preserved. */
  compact(): void {
    const keys = this.records.map((record) => (record === null ? null : new TextDecoder().decode(record.key)))
    const last = new Map(keys.map((key, offset) => [key, offset]))
    for (const [offset, key] of keys.entries())
      if (last.get(key) !== offset || this.records[offset]?.value === null) this.records[offset] = null
  }

  readonly open: OpenRegistryLog = async (apply, broken) => {
    let next = 0
    const read = (): void => {
      while (next < this.records.length) {
        const offset = next++
        const record = this.records[offset] ?? null
        if (record === null) continue
        const logged = parseRecord(offset, record.key, record.value)
        if (typeof logged === 'string') broken(offset, logged, tryDecodeKey(record.key))
        else apply(logged)
      }
    }
    read()
    this.readers.add(read)
    return new MemoryLog(this, () => this.readers.delete(read))
  }
}

/** Parses a record, or returns an error message. */
function parseRecord(offset: number, keyBytes: Uint8Array, value: string | null): LoggedRecord | string {
  try {
    return { offset, keyBytes, key: decodeKey(keyBytes), value: value === null ? null : JSON.parse(value) }
  } catch (error) {
    return (error as Error).message
  }
}

class MemoryLog implements RegistryLog {
  private readonly topic: MemoryTopic
  private readonly stop: () => void

  constructor(topic: MemoryTopic, stop: () => void) {
    this.topic = topic
    this.stop = stop
  }

  async current(): Promise<void> {}

  async isMirrored(): Promise<boolean> {
    return false
  }

  async write<T>(decide: () => Decision<T>): Promise<T> {
    const { records, answer } = decide()
    for (const { key, value } of records.map(encodeRecord)) this.topic.append(key, value)
    return answer
  }

  async close(): Promise<void> {
    this.stop()
  }
}

/** A log without a cluster, which starts empty and is not persisted. */
export const openMemoryLog: OpenRegistryLog = (apply, broken) => new MemoryTopic().open(apply, broken)
