import type { Chunk, RowKey } from './incremental-snapshot.ts'
import type { Row } from './types.ts'

export type ChunkPage = Pick<Chunk, 'rows' | 'errors' | 'lastKey' | 'isLast'>

/** Collects the rows of a chunk: as many as fit the task's memory limit, but at least one. */
export class ChunkRows {
  private readonly rows: Chunk['rows'][number][] = []
  private readonly errors: unknown[] = []
  private lastKey: RowKey | null = null
  private freeBytes: number
  private isTruncated = false

  constructor(bufferBytes: number) {
    this.freeBytes = bufferBytes / 8
  }

  add(key: RowKey, bytes: number, convert: () => Row): void {
    this.isTruncated ||= this.freeBytes < 0
    if (this.isTruncated) return
    this.freeBytes -= bytes
    this.lastKey = key
    try {
      this.rows.push({ key, row: convert() })
    } catch (error) {
      this.errors.push(error)
    }
  }

  /** Returns the collected result of a query for at most `size` rows, or null if it found none. */
  page(size: number): ChunkPage | null {
    const { rows, errors, lastKey } = this
    return lastKey && { rows, errors, lastKey, isLast: !this.isTruncated && rows.length + errors.length < size }
  }
}
