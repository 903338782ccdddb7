import { type Done, isResourceShortage, replaceSmallFile, type World } from '@millrace/base'
import { QUARANTINED } from '../disk/file-names.ts'

/** The content of the quarantine file after a repair. */
export const REPAIRED = 'the log was repaired, and lacks what could not be read'

/** The content of the quarantine file while a repair runs, followed by the repair's notes. */
export const INTERRUPTED = 'its repair was interrupted'

/** The reason for a quarantine, from the content of its file. */
export function parseReason(bytes: Uint8Array | null): string {
  const text = new TextDecoder().decode(bytes ?? new Uint8Array(0))
  return text.startsWith(INTERRUPTED) ? INTERRUPTED : text || 'quarantined by an earlier process'
}

/** The marker file that reports a corrupt log to the next startup. */
export interface QuarantineMarker {
  /** Whether a resource shortage prevented the last write. The next checkpoint retries it. */
  isDue: boolean
  write(done: Done<void>): void
}

/**
 * Marks the log's directory as quarantined, so that the next startup knows about the damage without reading the log.
 */
export function markQuarantined(world: World, dir: string, reason: string): QuarantineMarker {
  const replace = replaceSmallFile(world.disk, dir, QUARANTINED, new TextEncoder().encode(reason))
  const mark: QuarantineMarker = {
    isDue: false,
    write: (done) =>
      replace((error) => {
        mark.isDue = error !== null && isResourceShortage(error)
        done(error)
      }),
  }
  mark.write((error) => {
    if (error !== null)
      world.log.warn(
        { path: dir, error },
        'cannot mark the damaged log as quarantined; the next startup has to detect the damage again',
      )
  })
  return mark
}
