import { ACCEPT_DAMAGED_LOG, type Disk, MillraceError, replaceSmallFile } from '@millrace/base'

/**
 * The name of a marker file. If it exists, this node's log must never be used again. A node writes it on discovering
 * that it has been leading as the sole voter while the real quorum was also running.
 */
export const DIVERGED = 'diverged'

/** Returns the instructions with which an operator can accept a damaged log. */
export function acceptDamageHint(store: string): string {
  return (
    `stop this node, create the empty file ${store}/${ACCEPT_DAMAGED_LOG}, and start it again. ` +
    'It then continues with what can be read of that log; changes that the log lacks may be lost'
  )
}

export function conflictEvent(directory: string): string {
  return (
    'the leader of the controller quorum lacks metadata that this node has committed, for example after a restore from backup: this node does not follow it. ' +
    `To discard that metadata, stop this node, move ${directory} away, and start it again`
  )
}

export function divergedError(directory: string): MillraceError {
  const message =
    'This node has led the controller quorum alone with an old metadata log, for example after a restore from backup, while the cluster has other voters.'
  const fix = `Move ${directory} away and start this node while the other controllers run. If they do not form a majority without it, as with two voters, first restore that directory from the backup again. Changes that it made alone are not in their metadata.`
  return new MillraceError('STORE_DAMAGED', message, { fix })
}

/** Writes the file that keeps the node from starting again with this log. */
export function markDiverged(disk: Disk, directory: string, done: (error: MillraceError) => void): void {
  const error = divergedError(directory)
  replaceSmallFile(disk, directory, DIVERGED, new TextEncoder().encode(`${error.message}\n`))(() => done(error))
}
