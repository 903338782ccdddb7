import { type Done, readSmallFile, replaceSmallFile } from '@millrace/base'
import type { LogDirectory, PartitionLog } from '@millrace/storage'

const FILE = 'scrub-checkpoint'
const MAX_FILE_BYTES = 64 << 20
const LINE = /^(\S+) (\d+) (\d+) (\d+) (\d+)((?: \d+)*)$/gm

/** How far a log is scrubbed. Times are wall time in milliseconds. */
export interface ScrubState {
  /** When the last complete pass began. Before the first pass, it is the time when the scrubber first saw the log. */
  checkedMs: number
  /** When the current pass began, or 0 if there is none. */
  beganMs: number
  /** The offset that the current pass has reached. */
  next: number
  /** The log end when the current pass began. Later records belong to the next pass. */
  end: number
  /** The segments that awaited a repair. */
  suspects: readonly number[]
}

export function scrubKey({ topicId, partition }: Pick<PartitionLog, 'topicId' | 'partition'>): string {
  return `${topicId}/${partition}`
}

/** Reads a directory's states. What cannot be read is left out, which only delays the next pass over those logs. */
export function readScrubStates({ disk, path }: LogDirectory, done: (states: Map<string, ScrubState>) => void): void {
  const wasRead: Done<Uint8Array | null> = (_error, bytes) => {
    const states = new Map<string, ScrubState>()
    for (const [, key = '', checked, began, next, end, rest = ''] of new TextDecoder()
      .decode(bytes ?? undefined)
      .matchAll(LINE)) {
      const suspects = rest.split(' ').slice(1).map(Number)
      states.set(key, {
        checkedMs: Number(checked),
        beganMs: Number(began),
        next: Number(next),
        end: Number(end),
        suspects,
      })
    }
    done(states)
  }
  readSmallFile(disk, `${path}/${FILE}`, wasRead, MAX_FILE_BYTES)
}

export function writeScrubStates(
  { disk, path }: LogDirectory,
  states: ReadonlyMap<string, ScrubState>,
  done: Done<void>,
): void {
  const lines = Array.from(
    states,
    ([key, { checkedMs, beganMs, next, end, suspects }]) =>
      `${[key, Math.floor(checkedMs), Math.floor(beganMs), next, end, ...suspects].join(' ')}\n`,
  )
  replaceSmallFile(disk, path, FILE, new TextEncoder().encode(lines.join('')))(done)
}
