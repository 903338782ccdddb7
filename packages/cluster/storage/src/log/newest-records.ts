import type { Done } from '@millrace/base'
import { codec, InvalidBatch, isLogAppendTime, maxTimestamp, recordCount, RecordReader } from '@millrace/records'
import { PacedTurns } from '../disk/paced-turns.ts'
import type { BatchWork } from '../segment/record-reader.ts'
import { visitBatches, type BatchVisitor } from '../segment/record-reader.ts'
import type { Segment } from '../segment/segment.ts'
import { LogDamage } from '../segment/segment-file.ts'
import type { SegmentedLog } from './partition-log.ts'

/**
 * Reads the records of segments to find the newest timestamp, one segment of a directory at a time. Batch headers have it, too, but older
 * releases did not check it for compressed batches, and some producers sent wrong values.
 */
export class NewestRecords {
  private readonly waiting: (() => void)[] = []

  /** Finds the newest timestamp in the background, and sets `segment.newestRecord`. */
  find(log: SegmentedLog, segment: Segment, done: Done<void>): void {
    const read = (): void =>
      readNewest(log, segment, (error) => {
        this.waiting.shift()
        this.waiting[0]?.()
        done(error)
      })
    if (this.waiting.push(read) === 1) read()
  }
}

/** Not throttled: retention must keep up with whatever rate the records were produced at. */
function readNewest(log: SegmentedLog, segment: Segment, done: Done<void>): void {
  const { world, background } = log.services
  const size = segment.size - segment.delayedBytes
  const { generation } = log
  const alive = (): boolean => !segment.removed && log.isUsable && log.generation === generation
  const visitor = new NewestRecord()
  const turns = new PacedTurns(world, background, Number.POSITIVE_INFINITY)
  visitBatches({ world, turns, path: segment.logPath, size, visitor, alive }, (error) => {
    if (error === null && alive()) segment.newestRecord = { timestamp: visitor.timestamp, size }
    else if (error instanceof LogDamage && alive()) log.damaged(error)
    done(error)
  })
}

/** Finds the max timestamp of all records; -1 if none has one. */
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
