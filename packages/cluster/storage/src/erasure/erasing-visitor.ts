import { IoError } from '@millrace/base'
import { baseOffset } from '@millrace/records'
import type { BatchVisitor, BatchWork } from '../segment/record-reader.ts'
import type { Eraser } from './eraser.ts'

/** A file of batches from which records are erased. */
export interface ErasedFile {
  readonly eraser: Eraser
  readonly partition: number
  readonly path: string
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
    const { eraser, partition, path } = this.#file
    const advance = (): true => {
      const erased = section && eraser.tryErase(partition, batch, section)
      if (erased === null) throw unreadableBatch(path, batch)
      this.hasErased ||= erased !== batch
      this.#write?.(erased)
      return true
    }
    return { advance }
  }
}

/** The error for a batch whose keys are unknown, and which may therefore have erased records. */
function unreadableBatch(path: string, batch: Uint8Array): IoError {
  const problem = `the keys of the batch at offset ${baseOffset(batch, 0)} cannot be read`
  return new IoError('EOTHER', path, `${problem}; to go on, delete the partition's records up to that batch`)
}
