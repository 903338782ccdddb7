import { randomUUID } from 'node:crypto'
import { MillraceError } from '@millrace/base'
import type { Admin, TopicMetadata } from '@millrace/client'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import { hasCode, type Target } from '../target.ts'

/**
 * Checks that the topics were not recreated since planning. Most requests identify a topic only by name, and earlier
 * steps may have taken hours.
 */
export async function requireSameTopics(
  admin: Admin,
  items: readonly { readonly topic: TopicMetadata }[],
): Promise<void> {
  const current = await admin.describeTopics(
    items.map(({ topic }) => topic.name),
    LONG_TIMEOUT,
  )
  const other = current.find(({ topicId }, at) => topicId !== items[at]?.topic.topicId)
  if (other !== undefined)
    throw new MillraceError('REQUEST_REFUSED', `topic ${other.name} was recreated after the plan was made`)
}

/**
 * Checks for Alter on the cluster by deleting the ACLs of a nonexistent principal. ACL, user and reassignment requests
 * need that permission, but have no dry run.
 */
export async function checkAlterCluster({ admin }: Target): Promise<void> {
  await admin.acls.delete([{ principal: `User:${randomUUID()}` }]).catch((error: Error) => {
    if (hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error.cause ?? error
  })
}
