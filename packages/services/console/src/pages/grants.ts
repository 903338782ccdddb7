import type { MissingPermission } from '@millrace/client'
import { grantCommand } from '@millrace/client/internal'
import type { PageRequest } from './page.ts'

/** Explains how to grant the user a permission on a topic, or on the cluster if no topic is given. */
export function grantText(
  { visitor }: Pick<PageRequest, 'visitor'>,
  operation: MissingPermission['operation'],
  topic?: string,
): string {
  const resourceType = topic === undefined ? 'cluster' : 'topic'
  return formatGrant(visitor, { resourceType, resourceName: topic ?? 'kafka-cluster', operation })
}

/** Explains how to grant the user access to a group, without revealing the name of a group that they cannot see. */
export function groupGrantText({ visitor }: Pick<PageRequest, 'visitor'>): string {
  return formatGrant(visitor, { resourceType: 'group', resourceName: 'GROUP', operation: 'describe' })
}

/**
 * Returns the heading of an empty list. A logged-in user may see only part of the cluster, so the heading must not
 * claim that nothing exists.
 */
export function noneText({ visitor }: Pick<PageRequest, 'visitor'>, things: string): string {
  return `There are no ${things} ${visitor.name === null ? 'yet' : 'that you may see'}.`
}

function formatGrant({ name }: PageRequest['visitor'], permission: MissingPermission): string {
  return `An administrator can grant access: ${grantCommand(name === null ? null : `User:${name}`, permission)}`
}
