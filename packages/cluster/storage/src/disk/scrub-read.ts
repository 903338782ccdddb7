import { type Done, type File, LIMITS } from '@millrace/base'
import type { IoScheduler } from './io-scheduler.ts'

/** While other work uses the disk, the scrubber rests this many times as long as its last read took. */
const REST_FACTOR = 9
const MAX_REST_US = 1_000_000

/** Reads in the `scrub` class: in small pieces, without readahead, and past the page cache where the system can. */
export function scrubRead(
  file: File,
  io: IoScheduler,
  { at, into }: { readonly at: number; readonly into: Uint8Array },
  done: Done<number>,
): void {
  const { clock, timers } = io.world
  const readFrom = (filled: number): void => {
    const piece = into.subarray(filled, filled + LIMITS.scrubChunkBytes)
    let beganUs = 0
    const run = (ended: Done<number>): void => {
      beganUs = clock.monotonicUs()
      if (file.readUncached === undefined) file.read(at + filled, piece, ended)
      else file.readUncached(at + filled, piece, ended)
    }
    const wasRead: Done<number> = (error, count) => {
      if (error !== null) return done(error, 0)
      const next = (): void =>
        count < piece.length || filled + count === into.length ? done(null, filled + count) : readFrom(filled + count)
      if (!io.shares.hasWorkedSince(beganUs)) return next()
      timers.after(Math.ceil(Math.min(REST_FACTOR * (clock.monotonicUs() - beganUs), MAX_REST_US)), next)
    }
    io.run({ ioClass: 'scrub', path: file.path, bytes: () => piece.length, run, done: wasRead })
  }
  readFrom(0)
}
