import { MillraceError } from '@millrace/base'

/** The reason for which a recovered cluster refuses a node of the former one. Nodes match this exact text. */
export const REPLACED = 'the cluster of that node was recovered from a single node, and has a new ID'

/** The error with which such a node stops. If it went on, it could accept writes that the new cluster never gets. */
export function replacedError(peer: string): MillraceError {
  const message = `The cluster of this node was replaced: ${peer} belongs to a cluster that was recovered from one of its nodes. This node has stopped, and its data is unchanged.`
  const fix =
    'Move its directories away, and start it with empty ones. They may have records that the recovered cluster lacks.'
  return new MillraceError('DIRECTORY_FOREIGN', message, { fix })
}
