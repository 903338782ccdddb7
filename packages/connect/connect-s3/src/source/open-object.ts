import { crc32 } from 'node:zlib'
import { encodeValue } from '@millrace/connect'
import { OffsetReader } from '../record-offsets.ts'
import type { FoundObject } from './object-list.ts'
import type { StoredRecord } from './record-reader.ts'

type Next = IteratorResult<() => StoredRecord | null, unknown>

/** How far an object was read. */
export type ObjectOffset = Lineage & {
  readonly etag: string
  readonly record: number
  readonly complete: boolean
}

/**
 * Identifies an object across rewrites. The lineage stays the same if the sink overwrites an object with a new version
 * that starts with the same records. It is empty for objects that the sink did not write, and in offsets from older
 * releases.
 */
type Lineage = {
  /** The ID of the records' original topic, if the object stores it. */
  readonly topicId?: string
  /** The checksum of the first record. */
  readonly first?: number
}

/** The metadata that an object stores about its records. */
export interface ObjectMetadata {
  offsets: string
  topicId: string
}

interface Source {
  readonly location: string
  readonly records: AsyncIterator<() => StoredRecord | null>
  /** The object's metadata, which is complete only after the first record was read. */
  readonly metadata: Readonly<ObjectMetadata>
}

/** An object that is being read. */
export class OpenObject {
  readonly found: FoundObject
  /**
   * The URL of the object's directory. An S3 sink compares it with its own directory, to avoid storing restored records
   * again.
   */
  readonly location: string
  /** How many of the object's records have been returned. */
  record: number
  private readonly before: ObjectOffset | null
  private lineage: Lineage = {}
  private readonly records: AsyncIterator<() => StoredRecord | null>
  private next: Next | null = null
  private readonly metadata: Readonly<ObjectMetadata>
  private offsets: OffsetReader | null = null

  /** `before` is the stored offset for the object's key, which may belong to an earlier object with that name. */
  constructor(found: FoundObject, before: ObjectOffset | null, { location, records, metadata }: Source) {
    this.location = location
    this.found = found
    this.before = before
    this.record = before !== null && (before.etag === found.etag || found.origin !== null) ? before.record : 0
    this.records = records
    this.metadata = metadata
  }

  /** Returns the next record without consuming it. */
  async peek(): Promise<Next> {
    this.next ??= await (this.offsets === null ? this.resume() : this.records.next())
    return this.next
  }

  /** Where to resume after the records that were returned. */
  sourceOffset({ complete }: Pick<ObjectOffset, 'complete'>): ObjectOffset {
    return { etag: this.found.etag, record: this.record, complete, ...this.lineage }
  }

  /**
   * The offset of the record that `peek` has read. It is -1 at the end, so that an exhausted object sorts first and
   * gets closed.
   */
  get offset(): number {
    return this.next?.done === true ? -1 : (this.offsets?.offset ?? -1)
  }

  /** Moves past the current record, once it was returned or skipped. */
  advance(): void {
    this.next = null
    this.record++
    this.offsets?.advance()
  }

  async close(): Promise<void> {
    await this.records.return?.()
  }

  /** Skips the records that were already read, unless they came from a different object with the same name. */
  private async resume(): Promise<Next> {
    const { found, before, metadata } = this
    let next = await this.records.next()
    if (found.origin !== null && next.done !== true) this.lineage = computeLineage(next.value, metadata)
    if (before !== null && before.etag !== found.etag && !continues(this.lineage, before)) this.record = 0
    const offsets = new OffsetReader(found.origin?.offset ?? 0, metadata.offsets)
    for (let skipped = 0; skipped < this.record; skipped++) {
      next = await this.records.next()
      offsets.advance()
    }
    this.offsets = offsets
    return next
  }
}

function computeLineage(decode: () => StoredRecord | null, { topicId }: ObjectMetadata): Lineage {
  const ofTopic = topicId === '' ? {} : { topicId }
  try {
    return { ...ofTopic, first: crc32(encodeValue(null, decode()?.value.value)) }
  } catch {
    // Ignore the decoding error here. It is reported when the record is consumed.
    return ofTopic
  }
}

/**
 * Whether an object is a rewritten version of the object that was read before under this name, so that reading can
 * resume where it stopped. This compares topic IDs if both are known, and otherwise the checksums of the first records.
 * Checksums are less reliable, because a rewritten record can differ, for example if a transformation adds a timestamp.
 */
function continues(now: Lineage, before: Lineage): boolean {
  if (now.topicId !== undefined && before.topicId !== undefined) return now.topicId === before.topicId
  return before.first === undefined || before.first === now.first
}
