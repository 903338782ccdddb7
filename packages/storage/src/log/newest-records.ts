import { codec, InvalidBatch, isLogAppendTime, maxTimestamp, recordCount, RecordReader } from '@millrace/records'
import { PacedTurns } from '../disk/paced-turns.ts'
import type { BatchWork } from '../segment/record-reader.ts'
import { visitBatches, type BatchVisitor } from '../segment/record-reader.ts'
import type { Segment } from '../segment/segment.ts'
import { LogDamage } from '../segment/segment-file.ts'
import type { SegmentedLog } from './partition-log.ts'

const BYTES_PER_SECOND = 64 * 1024 * 1024

/**
 * Reads the records of segments to find the newest timestamp, one segment of a directory at a time. Batch headers have it, too, but earlier
 * versions did not check it for compressed batches, and some producers sent wrong values.
 */
export class NewestRecords {
  private readonly waiting = new Map<Segment, SegmentedLog>()
  private reading = false

  /** Finds the newest timestamp in the background, and sets `segment.newestRecord`. */
  find(log: SegmentedLog, segment: Segment): void {
    if (this.waiting.has(segment) || segment.newestRecord?.size === segment.size) return
    this.waiting.set(segment, log)
    if (!this.reading) this.next()
  }

  private next(): void {
    const [first] = this.waiting
    this.reading = first !== undefined
    if (first === undefined) return
    const [segment, log] = first
    const { world } = log.services
    const { size } = segment
    const { generation } = log
    const alive = (): boolean =>
      !segment.removed && !log.closed && log.quarantined === null && log.generation === generation
    const visitor = new NewestRecord()
    const turns = new PacedTurns(world, BYTES_PER_SECOND)
    visitBatches({ world, turns, path: segment.logPath, size, visitor, alive }, (error) => {
      this.waiting.delete(segment)
      if (error === null) segment.newestRecord = { timestamp: visitor.timestamp, size }
      else if (error instanceof LogDamage && alive()) log.damaged(error)
      this.next()
    })
  }
}

/** Finds the largest timestamp of all records; -1 if none has one. */
class NewestRecord implements BatchVisitor {
  readonly full = false
  timestamp = -1

  header(batch: Uint8Array): boolean {
    if (recordCount(batch, 0) === 0) return false
    if (codec(batch, 0) !== 'none' && !isLogAppendTime(batch, 0)) return true
    this.saw(maxTimestamp(batch, 0))
    return false
  }

  records(batch: Uint8Array, section: Uint8Array | null): BatchWork {
    let reader: RecordReader | null = null
    return {
      advance: (records) => {
        try {
          reader ??= new RecordReader(batch, 0, section ?? new Uint8Array(0))
          for (let left = records; left > 0; left--) {
            if (!reader.next()) return true
            this.saw(reader.timestamp)
          }
          return false
        } catch (error) {
          if (!(error instanceof InvalidBatch)) throw error
          // The records cannot be read, so use the header.
          this.saw(maxTimestamp(batch, 0))
          return true
        }
      },
    }
  }

  private saw(timestamp: number): void {
    if (timestamp > this.timestamp) this.timestamp = timestamp
  }
}
