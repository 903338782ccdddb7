import { firstIndex } from '@millrace/base'
import type { SnapshotName } from '../disk/file-names.ts'

/**
 * Controls how sparsely old snapshots are kept. The offset gap between two retained snapshots may be up to this factor
 * times their distance from the log end.
 */
const GAP_FACTOR = 4

export interface SnapshotFile extends SnapshotName {
  /** The file size: 0 while it is unknown, or Infinity if the write failed. */
  bytes: number
}

/** The snapshot files of one log, and which of them are still needed. It does not touch the disk. */
export class SnapshotFiles {
  /** The snapshots, sorted by end offset. At the same offset, the full snapshot comes last. */
  private files: SnapshotFile[] = []

  get all(): readonly SnapshotFile[] {
    return this.files
  }

  get newest(): SnapshotFile | undefined {
    return this.files.at(-1)
  }

  reset(names: readonly SnapshotName[]): void {
    this.files = names.map(({ endOffset, since }) => ({ endOffset, since, bytes: 0 }))
    this.files.sort((a, b) => a.endOffset - b.endOffset || (b.since ?? -1) - (a.since ?? -1))
  }

  /** Adds a snapshot, which must be newer than all others. */
  add(file: SnapshotFile): void {
    this.files.push(file)
  }

  setSize(file: SnapshotFile, bytes: number): void {
    file.bytes = bytes
  }

  delete(gone: Iterable<SnapshotFile>): void {
    const set = new Set(gone)
    let lowest = Infinity
    for (const { endOffset } of set) lowest = Math.min(lowest, endOffset)
    // Rebuild the list only from the oldest deleted file on. That part is short, because files are deleted newest
    // first.
    for (const file of this.files.splice(this.countUpTo(lowest - 1))) if (!set.has(file)) this.files.push(file)
  }

  /** Returns the newest snapshot at or below the offset. */
  floor(offset: number): SnapshotFile | undefined {
    return this.files[this.countUpTo(offset) - 1]
  }

  private countUpTo(offset: number): number {
    const { files } = this
    return firstIndex(files.length, (at) => (files[at] as SnapshotFile).endOffset > offset)
  }

  /**
   * Returns the snapshots that must be loaded to get the state at `last`: a full snapshot followed by incremental ones.
   * If a file is missing, the result is incomplete and starts with an incremental snapshot.
   */
  chainOf(last: SnapshotFile): SnapshotFile[] {
    const chain = [last]
    for (let { since } = last; since !== null;) {
      const before = this.floor(since)
      if (before?.endOffset !== since) break
      chain.push(before)
      since = before.since
    }
    return chain.reverse()
  }

  /** Returns `file` and all incremental snapshots that depend on it. */
  withDependents(file: SnapshotFile): SnapshotFile[] {
    const ends = new Set([file.endOffset])
    return this.files.filter((other) => {
      const depends = other.since !== null && ends.has(other.since)
      if (depends) ends.add(other.endOffset)
      return depends || other === file
    })
  }

  /**
   * Returns the snapshots that can be deleted, newest first. These snapshots are kept:
   *
   * - The last snapshot at or below `stableOffset` and all later ones, because startup or a truncation may need them.
   * - A few older full snapshots, spaced further apart with age. They are a fallback for damaged files. They also keep
   *   the replay after a deep truncation proportional to the amount truncated.
   *
   * Below the log start offset `first`, a snapshot is kept only if an incremental snapshot depends on it.
   *
   * `max` limits the work per call, because older releases left a snapshot for every segment.
   */
  findObsolete(first: number, stableOffset: number, max = Infinity): SnapshotFile[] {
    const { files } = this
    const from = Math.max(first, this.floor(stableOffset)?.endOffset ?? first)
    const older = this.countUpTo(from - 1)
    if (older === 0) return []
    const next = files[older]
    const chain = next === undefined ? [] : this.chainOf(next)
    const needed = new Set(chain)
    const mayStay = (file: SnapshotFile): boolean => file.since === null && file.endOffset >= first && !needed.has(file)
    const endBelow = (index: number): number => {
      let at = index - 1
      while (at >= 0 && !mayStay(files[at] as SnapshotFile)) at--
      return files[at]?.endOffset ?? first
    }
    const newest = chain[0]?.endOffset ?? from
    const obsolete: SnapshotFile[] = []
    let above = newest
    for (let at = older - 1; at >= 0 && obsolete.length < max; at--) {
      const file = files[at] as SnapshotFile
      if (mayStay(file) && above - endBelow(at) > GAP_FACTOR * (newest - above)) above = file.endOffset
      else if (!needed.has(file)) obsolete.push(file)
    }
    return obsolete
  }
}
