import type { Clock } from '@millrace/base'
import type { Turns } from '../turns.ts'
import type { MemoryBytes } from './memory-bytes.ts'

/**
 * A file's content and modification time. As on a real disk, open handles can still use the content after the file is
 * deleted.
 */
export interface MemoryNode {
  readonly bytes: MemoryBytes
  modifiedMs: number
}

/** The part of a {@link MemoryDisk} that its open files use. */
export interface MemorySpace {
  readonly clock: Clock
  readonly turns: Turns
  /** Reserves `bytes` of the disk, or frees them if negative; returns false if the disk is full. */
  take(bytes: number): boolean
}
