import type { MissingPermission } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import type { PageRequest } from './page.ts'

/** The sentence that says how the user of a request gets a permission on a topic, or without one on the cluster. */
export function grantText(
  { visitor }: Pick<PageRequest, 'visitor'>,
  operation: MissingPermission['operation'],
  topic?: string,
): string {
  const resourceType = topic === undefined ? 'cluster' : 'topic'
  return formatGrant(visitor, { resourceType, resourceName: topic ?? 'kafka-cluster', operation })
}

/** The same for a group that the user cannot see, and whose name the page must therefore not reveal. */
export function groupGrantText({ visitor }: Pick<PageRequest, 'visitor'>): string {
  return formatGrant(visitor, { resourceType: 'group', resourceName: 'GROUP', operation: 'describe' })
}

/** The heading of an empty list. A user who has signed in sees only a part of the cluster, so it must not claim that there is nothing. */
export function noneText({ visitor }: Pick<PageRequest, 'visitor'>, things: string): string {
  return `There are no ${things} ${visitor.name === null ? 'yet' : 'that you may see'}.`
}

function formatGrant({ name }: PageRequest['visitor'], permission: MissingPermission): string {
  return `An administrator can grant access: ${grantCommand(name === null ? null : `User:${name}`, permission)}`
}
