import type { File, IoError } from '@millrace/base'
import { lastOffset, maxTimestamp } from '@millrace/records'
import type { Segment } from '../segment/segment.ts'
import type { LogState } from './log-state.ts'

/** The batches that go into one segment. */
interface Run {
  readonly batches: Uint8Array[]
  bytes: number
  /** The segment's base offset. It is the log end offset before these batches, so that segments are contiguous. */
  readonly baseOffset: number
}

/**
 * Writes an append that does not fit into the active segment, and returns one run of batches per segment. The new
 * segments are not added to the log yet, so a failure leaves the log unchanged. Throws `IoError`.
 */
export function writeRuns(
  log: LogState,
  batches: readonly Uint8Array[],
  nowMs: number,
): { segment: Segment; batches: readonly Uint8Array[] }[] {
  const { active, store, deps } = log
  store.writeBuffered()
  const [here, ...runs] = planRuns(log, batches, nowMs) as [Run, ...Run[]]
  const fresh: { segment: Segment; batches: Uint8Array[] }[] = []
  let written: File | null = null
  try {
    for (const run of runs) fresh.push({ segment: store.create(run.baseOffset, nowMs), batches: run.batches })
    if (here.batches.length > 0) {
      written = store.activeFile()
      written.appendBlocking(here.batches)
      // Marking the segment dirty also keeps its file open, so the append can be undone even if file descriptors run
      // out.
      store.markDirty(active)
    }
    for (const run of fresh) deps.files.getBlocking(run.segment).appendBlocking(run.batches)
  } catch (error) {
    try {
      if (written !== null && written.size > active.size) written.truncateBlocking(active.size)
      for (const { segment } of fresh) store.discard(segment)
    } catch (undoError) {
      // The undo failed, so the file may end with garbage. Take the directory offline to prevent further appends.
      deps.fail(undoError as IoError)
    }
    throw error
  }
  return [{ segment: active, batches: here.batches }, ...fresh]
}

/**
 * Divides batches between the active segment (the first run, which may be empty) and new ones. A batch is never split.
 */
function planRuns({ active, config, endOffset }: LogState, batches: readonly Uint8Array[], nowMs: number): Run[] {
  let run: Run = { batches: [], bytes: 0, baseOffset: active.baseOffset }
  let next = endOffset
  const runs = [run]
  for (const batch of batches) {
    const last = lastOffset(batch, 0)
    const incoming = { bytes: run.bytes + batch.length, lastOffset: last, maxTimestamp: maxTimestamp(batch, 0) }
    const tooLarge = run.bytes > 0 && (run === runs[0] ? active.size : 0) + incoming.bytes > config.segmentBytes
    const tooFar = last - run.baseOffset >= 2 ** 31
    if (tooLarge || tooFar || (run === runs[0] && active.shouldRoll(config, incoming, nowMs))) {
      run = { batches: [], bytes: 0, baseOffset: next }
      runs.push(run)
    }
    run.batches.push(batch)
    run.bytes += batch.length
    next = last + 1
  }
  return runs
}
