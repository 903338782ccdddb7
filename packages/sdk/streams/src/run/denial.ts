import { AuthorizationError, findAuthorizationError } from '@millrace/client'
import type { Topology } from '../graph/topology.ts'

/**
 * The denial behind an error, or else the error itself. A lookup is denied as `describe`, but the result names the operation that the application needs
 * on the resource, so that one command suffices.
 */
export function unwrapDenial(error: Error, { name, nodes }: Topology, deadLetterTopic: string | null): Error {
  const denial = findAuthorizationError(error)
  if (!(denial instanceof AuthorizationError)) return denial ?? error
  const { resourceType, resourceName = '' } = denial.missing[0] ?? {}
  if (resourceType === 'group') return resourceName === name ? denial.needing('read') : denial
  if (resourceType !== 'topic') return denial
  const uses = (kind: 'source' | 'sink'): boolean =>
    nodes.some((node) => node.kind === kind && node.topic === resourceName)
  if (uses('source')) return denial.needing('read')
  if (uses('sink') || resourceName === deadLetterTopic) return denial.needing('write')
  return resourceName.startsWith(`${name}-`) ? denial.needing('read') : denial
}
