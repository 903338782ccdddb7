import type { Logger } from '@millrace/base'

/** The most names in one line of the log. */
const MAX_NAMES = 20

/** Tells the operator of files and folders in `path` that the node cannot prove to be its own. It never changes those. */
export function reportForeign(log: Logger, path: string, names: readonly string[], reason?: string): void {
  if (names.length === 0) return
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : ''
  const listed = names.slice(0, MAX_NAMES).join(', ') + more
  log.warn({ path }, `not used and left alone in ${path}: ${listed}${reason === undefined ? '' : ` (${reason})`}`)
}
