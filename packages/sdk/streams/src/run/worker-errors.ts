import { ErrorCode, MillraceError } from '@millrace/base'
import { AuthorizationError, findAuthorizationError, KafkaError } from '@millrace/client'
import type { Topology } from '../graph/topology.ts'

export function explainError(group: string, error: Error): Error {
  if (!(error instanceof KafkaError && error.code === ErrorCode.INCONSISTENT_GROUP_PROTOCOL)) return error
  return new MillraceError('REQUEST_REFUSED', `The group ${group} has members that are not workers of this library.`, {
    cause: error,
    fix: 'Stop them first if they are an earlier version of the application, or rename the application.',
  })
}

/**
 * Returns the authorization error behind `error`, or `error` itself if there is none. If `describe` was denied, the
 * result names the `read` or `write` permission that the application really needs, so that one ACL command fixes it.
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
