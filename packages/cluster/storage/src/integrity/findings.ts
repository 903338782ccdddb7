import type { Disk } from '@millrace/base'
import type { BatchStart } from '../segment/batch-check.ts'
import type { Segment } from '../segment/segment.ts'
import type { Damage, RepairFailure } from './types.ts'

/** Damage that a scan has confirmed. */
export interface Finding extends Damage, BatchStart {
  /** The view that showed the damage. The page cache and the device may have different bytes. */
  readonly disk: Disk
  readonly truncations: number
  /** The range at which the last repair has stopped. The next one is hopeless unless a donor has its first batch. */
  missing?: RepairFailure['missing']
}

/** The segments of one log that a reader suspects, or in which a scan has found damage. */
export class Findings {
  /** Whether a repair is running. It outlasts its finding, which goes with the replaced segment. */
  isRepairing = false
  readonly #segments = new Map<Segment, Finding | null>()

  /** The suspect and damaged segments that are still in the log, in offset order. */
  get segments(): readonly Segment[] {
    for (const segment of this.#segments.keys()) if (segment.removed) this.#segments.delete(segment)
    return [...this.#segments.keys()].sort((a, b) => a.baseOffset - b.baseOffset)
  }

  get isEmpty(): boolean {
    return this.#segments.size === 0 || this.segments.length === 0
  }

  /** Returns a segment's damage. A truncation may have removed it, so the segment is then only a suspect. */
  of(segment: Segment): Finding | null {
    const finding = this.#segments.get(segment)
    return finding?.truncations === segment.truncations ? finding : null
  }

  suspect(segment: Segment): void {
    if (!this.#segments.has(segment)) this.#segments.set(segment, null)
  }

  confirm(segment: Segment, finding: Finding): void {
    this.#segments.set(segment, finding)
  }

  dismiss(segment: Segment): void {
    this.#segments.delete(segment)
  }
}
