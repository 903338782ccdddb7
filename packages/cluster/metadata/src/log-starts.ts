import type { Uuid } from '@millrace/base'
import type { MetadataRecord, RecordValue } from './records.ts'

const BROKER_RESOURCE = 4
const PREFIX = 'log start '

/** The records of a partition below `offset` are deleted. */
export interface LogStart {
  readonly topicId: Uuid
  readonly partition: number
  readonly offset: number
}

/**
 * It has the form of a setting, which every older release reads and keeps in its snapshots, so DeleteRecords does not prevent a rollback.
 * No client can read or change it, because the resource is not the ID of a broker.
 */
export function logStartRecord({ topicId, partition, offset }: LogStart): MetadataRecord {
  const resourceName = `${PREFIX}${topicId} ${partition}`
  return {
    name: 'config',
    value: { resourceKind: BROKER_RESOURCE, resourceName, name: 'offset', value: String(offset) },
  }
}

/** The reverse of {@link logStartRecord}; null for a real setting. */
export function parseLogStart({ resourceKind, resourceName, value }: RecordValue<'config'>): LogStart | null {
  if (resourceKind !== BROKER_RESOURCE || !resourceName.startsWith(PREFIX)) return null
  const [topicId = '', partition] = resourceName.slice(PREFIX.length).split(' ')
  return { topicId, partition: Number(partition), offset: Number(value) }
}

/** The offsets of DeleteRecords in topics without tiered storage. A topic without any takes no memory here. */
export class LogStarts {
  /** By topic id and partition number. */
  private readonly offsets = new Map<Uuid, (number | undefined)[]>()
  private count = 0

  get recordCount(): number {
    return this.count
  }

  get(topicId: Uuid, partition: number): number {
    return this.offsets.get(topicId)?.[partition] ?? 0
  }

  set({ topicId, partition, offset }: LogStart): void {
    let offsets = this.offsets.get(topicId)
    if (offsets === undefined) this.offsets.set(topicId, (offsets = []))
    if (offsets[partition] === undefined) this.count++
    offsets[partition] = offset
  }

  removeTopic(topicId: Uuid): void {
    for (const offset of this.offsets.get(topicId) ?? []) if (offset !== undefined) this.count--
    this.offsets.delete(topicId)
  }

  clone(): LogStarts {
    const copy = new LogStarts()
    copy.count = this.count
    for (const [topicId, offsets] of this.offsets) copy.offsets.set(topicId, offsets.slice())
    return copy
  }

  /** The records of a snapshot. */
  *records(): Iterable<MetadataRecord> {
    for (const [topicId, offsets] of this.offsets)
      for (const [partition, offset] of offsets.entries())
        if (offset !== undefined) yield logStartRecord({ topicId, partition, offset })
  }
}
