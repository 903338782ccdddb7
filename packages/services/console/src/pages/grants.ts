import { grantCommand, type MissingPermission } from '@millrace/client'
import type { PageRequest } from './page.ts'

/** The sentence that says how the user of a request gets a permission on a topic, or without one on the cluster. */
export function grantText(
  { visitor }: Pick<PageRequest, 'visitor'>,
  operation: MissingPermission['operation'],
  topic?: string,
): string {
  const principal = visitor.name === null ? null : `User:${visitor.name}`
  const resourceType = topic === undefined ? 'cluster' : 'topic'
  const command = grantCommand(principal, { resourceType, resourceName: topic ?? 'kafka-cluster', operation })
  return `An administrator can grant access: ${command}`
}
