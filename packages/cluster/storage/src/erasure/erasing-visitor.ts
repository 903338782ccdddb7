import { IoError } from '@millrace/base'
import { nextOffset } from '@millrace/records'
import type { BatchVisitor, BatchWork } from '../segment/record-reader.ts'
import { describeUnreadable, emptiedBatch, type Eraser } from './eraser.ts'

/** A file of batches from which records are erased. */
export interface ErasedFile {
  readonly eraser: Eraser
  readonly partition: number
  readonly path: string
  /** The offset below which the records are deleted anyway. */
  readonly logStart?: number
}

/**
 * Passes each batch of a file to `write`, without its erased records. Without `write`, it only finds out whether there
 * are any, and stops as soon as it knows. A batch whose keys cannot be read fails the visit.
 */
export class ErasingVisitor implements BatchVisitor {
  hasErased = false
  /** Whether a batch was written after all erasures, so that the rest of the log needs no visit. */
  isPastEnd = false
  readonly #file: ErasedFile
  readonly #write: ((batch: Uint8Array) => void) | undefined

  constructor(file: ErasedFile, write?: (batch: Uint8Array) => void) {
    this.#file = file
    this.#write = write
  }

  get full(): boolean {
    return this.#write === undefined && (this.hasErased || this.isPastEnd)
  }

  header(batch: Uint8Array): boolean {
    const { eraser, partition } = this.#file
    this.isPastEnd ||= !eraser.covers(partition, batch)
    if (eraser.mustRead(partition, batch)) return true
    this.#write?.(batch)
    return false
  }

  records(batch: Uint8Array, section: Uint8Array | null): BatchWork {
    const { eraser, partition, path, logStart = 0 } = this.#file
    const advance = (): true => {
      const read = section && eraser.tryErase(partition, batch, section)
      if (read === null && nextOffset(batch, 0) > logStart)
        throw new IoError('EOTHER', path, `${describeUnreadable(batch)}; to go on, delete the records up to its end`)
      const erased = read ?? emptiedBatch(batch)
      this.hasErased ||= erased !== batch
      this.#write?.(erased)
      return true
    }
    return { advance }
  }
}
