import { type Done, isShortage, replaceSmallFile, type World } from '@millrace/base'
import { QUARANTINED } from '../disk/file-names.ts'

/** What the file of a repaired log says in place of the damage. Earlier versions take it for a reason, and do not use the log. */
export const REPAIRED = 'the log was repaired, and lacks what could not be read'

/** What the file says during a repair. The repair's notes follow. */
export const INTERRUPTED = 'its repair was interrupted'

/** The reason for a quarantine, from the content of its file. */
export function reasonOf(bytes: Uint8Array | null): string {
  const text = new TextDecoder().decode(bytes ?? new Uint8Array(0))
  return text.startsWith(INTERRUPTED) ? INTERRUPTED : text || 'quarantined by an earlier process'
}

/** The file that tells the next start about the damage of a log. */
export interface QuarantineMark {
  /** A resource was missing for the last write. The next checkpoint repeats it. */
  isDue: boolean
  write(done: Done<void>): void
}

/** Marks the log's folder as quarantined, so that the next start knows about the damage without reading the log. */
export function markQuarantined(world: World, folder: string, reason: string): QuarantineMark {
  const replace = replaceSmallFile(world.disk, folder, QUARANTINED, new TextEncoder().encode(reason))
  const mark: QuarantineMark = {
    isDue: false,
    write: (done) =>
      replace((error) => {
        mark.isDue = error !== null && isShortage(error)
        done(error)
      }),
  }
  mark.write((error) => {
    if (error !== null)
      world.log.warn(
        { path: folder, error },
        'cannot mark the damaged log as quarantined; the next start has to find the damage again',
      )
  })
  return mark
}

/** How often the log of the node repeats that the last copy of some records cannot be read. */
const REPEAT_US = 60_000_000

/** Returns a function that tells the operator that a log stays in service although a part of it cannot be read. */
export function lastCopyWarning({ clock, log }: World, folder: string): (reason: string) => void {
  let toldUs = Number.NEGATIVE_INFINITY
  return (reason) => {
    if (clock.monotonicUs() - toldUs < REPEAT_US) return
    toldUs = clock.monotonicUs()
    log.error(
      { path: folder, reason },
      `records in ${folder} cannot be read, and no other replica is in sync: the rest is still served; check the disk, and restore the file or repair the log (millrace log repair)`,
    )
  }
}
