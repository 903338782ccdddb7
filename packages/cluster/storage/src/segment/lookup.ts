import { firstIndex } from '@millrace/base'
import type { Segment } from './segment.ts'

/** The index of the first segment that begins above the offset. */
export function indexAfter(segments: readonly Segment[], offset: number): number {
  return firstIndex(segments.length, (at) => (segments[at] as Segment).baseOffset > offset)
}

/** The index of the last segment that begins at or below the offset; 0 if there is none. */
export function indexAt(segments: readonly Segment[], offset: number): number {
  return Math.max(indexAfter(segments, offset) - 1, 0)
}
