import { type Disk, type Done, isResourceShortage, readSmallFile } from '@millrace/base'
import { lastOffset, maxTimestamp } from '@millrace/records'
import type { IndexFile } from '../segment/index-file.ts'
import { IndexTable } from '../segment/index-table.ts'
import type { Segment } from '../segment/segment.ts'

/** Compares the index files of a sealed segment, which have no checksum, with the segment's batches. */
export class IndexCheck {
  readonly #segment: Segment
  readonly #version: number
  #tables: { readonly offsets: IndexTable; readonly times: IndexTable } | null = null
  #readProblem: string | null = null
  /** How many entries of each index have matched a batch. A wrong entry stops its count for good. */
  #offsets = 0
  #times = 0
  #maxTimestamp = -1

  constructor(segment: Segment) {
    this.#segment = segment
    this.#version = segment.index.version
  }

  /** What is wrong with an index, or null. Read this after the last batch. */
  get problem(): string | null {
    if (this.#segment.index.version !== this.#version || this.#tables === null) return null
    if (this.#readProblem !== null) return this.#readProblem
    if (this.#offsets < this.#tables.offsets.count) return `offset entry ${this.#offsets} matches no batch`
    return this.#times < this.#tables.times.count ? `time entry ${this.#times} matches no batch` : null
  }

  /** Reads the files, unless the log has yet to write them. */
  load(disk: Disk, done: Done<void>): void {
    const { index, writable } = this.#segment
    if (writable || index.isOutdated) return done(null)
    this.#read(disk, index.offsets, (error, offsets) =>
      this.#read(disk, index.times, (failed, times) => {
        this.#tables = { offsets, times }
        done(error ?? failed)
      }),
    )
  }

  add(bytes: Uint8Array, at: number, position: number): void {
    if (this.#tables === null) return
    const { offsets, times } = this.#tables
    const last = lastOffset(bytes, at) - this.#segment.baseOffset
    const [entry, time] = [this.#offsets, this.#times]
    this.#maxTimestamp = Math.max(this.#maxTimestamp, maxTimestamp(bytes, at))
    if (entry < offsets.count && offsets.int32(entry, 4) === position && offsets.int32(entry, 0) === last)
      this.#offsets++
    if (time < times.count && times.int32(time, 8) === last && times.int64(time, 0) === this.#maxTimestamp)
      this.#times++
  }

  #read(disk: Disk, { path, entryBytes, fileCount }: IndexFile, done: Done<IndexTable>): void {
    const size = fileCount * entryBytes
    const wasRead: Done<Uint8Array | null> = (error, bytes) => {
      if (bytes?.length !== size) this.#readProblem ??= error?.message ?? `${path} is missing or too short`
      done(error !== null && isResourceShortage(error) ? error : null, new IndexTable(entryBytes, bytes ?? undefined))
    }
    readSmallFile(disk, path, wasRead, size)
  }
}
