import { firstIndex } from '@millrace/base'
import type { SnapshotName } from '../disk/file-names.ts'

/** A gap between old snapshots may be this many times as long as the log after it. */
const GAP_FACTOR = 4

export interface SnapshotFile extends SnapshotName {
  /** Its size: 0 while that is not known, Infinity if it could not be written. */
  bytes: number
}

/** The snapshot files of one log, and which of them are still needed. It does not touch the disk. */
export class SnapshotFiles {
  /** By end offset. Of two with the same one, the full snapshot is last. */
  private files: SnapshotFile[] = []

  get all(): readonly SnapshotFile[] {
    return this.files
  }

  get newest(): SnapshotFile | undefined {
    return this.files.at(-1)
  }

  reset(names: readonly SnapshotName[]): void {
    this.files = names.map((name) => ({ ...name, bytes: 0 }))
    this.files.sort((a, b) => a.endOffset - b.endOffset || (b.since ?? -1) - (a.since ?? -1))
  }

  /** It must be the newest. */
  add(file: SnapshotFile): void {
    this.files.push(file)
  }

  delete(gone: Iterable<SnapshotFile>): void {
    const set = new Set(gone)
    if (set.size > 0) this.files = this.files.filter((file) => !set.has(file))
  }

  /** The newest one at or below the offset. */
  upTo(offset: number): SnapshotFile | undefined {
    const { files } = this
    return files[firstIndex(files.length, (at) => (files[at] as SnapshotFile).endOffset > offset) - 1]
  }

  /** What must be loaded for the state at `last`, in that order: a full snapshot and its increments. It begins with an increment if a file is missing. */
  chainOf(last: SnapshotFile): SnapshotFile[] {
    const chain = [last]
    for (let { since } = last; since !== null;) {
      const before = this.upTo(since)
      if (before?.endOffset !== since) break
      chain.push(before)
      since = before.since
    }
    return chain.reverse()
  }

  /** The file, and the increments that cannot be loaded without it. */
  withDependents(file: SnapshotFile): SnapshotFile[] {
    const ends = new Set([file.endOffset])
    return this.files.filter((one) => {
      const depends = one.since !== null && ends.has(one.since)
      if (depends) ends.add(one.endOffset)
      return depends || one === file
    })
  }

  /**
   * The files that can be deleted, newest first. Those from the last one at or below `settled` on stay, because startup or a truncation may need them.
   * Of the older ones a few full snapshots stay, with gaps that grow with their age. They replace a damaged one, and a deep truncation reads a few times
   * as much as it removes. One that ends below `first`, the log start, is useless unless an increment needs it.
   */
  needless(first: number, settled: number): SnapshotFile[] {
    const from = Math.max(first, this.upTo(settled)?.endOffset ?? first)
    const oldest = this.upTo(from - 1)
    if (oldest === undefined) return []
    const older = this.files.slice(0, this.files.lastIndexOf(oldest) + 1)
    const next = this.files[older.length]
    const chain = next === undefined ? [] : this.chainOf(next)
    const kept = new Set(chain)
    const wholes = older.filter((file) => file.since === null && file.endOffset >= first && !kept.has(file))
    const newest = chain[0]?.endOffset ?? from
    let above = newest
    for (let at = wholes.length - 1; at >= 0; at--) {
      const gap = above - (wholes[at - 1]?.endOffset ?? first)
      if (gap <= GAP_FACTOR * (newest - above)) continue
      kept.add(wholes[at] as SnapshotFile)
      above = (wholes[at] as SnapshotFile).endOffset
    }
    return older.filter((file) => !kept.has(file)).reverse()
  }
}
