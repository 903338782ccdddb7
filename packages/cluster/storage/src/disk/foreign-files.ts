import type { Logger } from '@millrace/base'

/** The max number of names in one log message. */
const MAX_NAMES = 20

/** Warns about entries in `path` that may not belong to the node. The node never modifies such entries. */
export function reportForeign(log: Logger, path: string, names: readonly string[], reason?: string): void {
  if (names.length === 0) return
  const more = names.length > MAX_NAMES ? ` and ${names.length - MAX_NAMES} more` : ''
  const listed = names.slice(0, MAX_NAMES).join(', ') + more
  log.warn({ path }, `ignoring unrecognized entries in ${path}: ${listed}${reason === undefined ? '' : ` (${reason})`}`)
}
