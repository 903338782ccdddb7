import { MillraceError } from '@millrace/base'
import { type Admin, type Client, isAuthorizationError } from '@millrace/client'
import { findSharedPrefix } from '@millrace/operations'
import { hasStrictGuards } from '@millrace/settings'
import { note } from '../../output.ts'

/** Warns if a streams application's ACLs overlap with another's, and refuses if the cluster has strict guards. */
export async function checkPrefix({ admin }: Client, name: string, principal: string): Promise<void> {
  const acls = await admin.acls.list({ resourceType: 'topic', patternType: 'prefixed' })
  const shared = findSharedPrefix({ name, principal }, { acls, topics: await admin.listTopics() })
  if (shared === null) return
  const { message, fix } = shared
  if (await isStrict(admin)) throw new MillraceError('REQUEST_REFUSED', message, { fix })
  note(`${message} ${fix}`)
}

async function isStrict(admin: Admin): Promise<boolean> {
  try {
    const { controllerId } = await admin.describeCluster()
    const [settings = []] = await admin.configs.describe([{ type: 'broker', name: String(controllerId) }])
    return hasStrictGuards(new Map(settings.map(({ name, value }) => [name, value ?? ''])))
  } catch (error) {
    if (isAuthorizationError(error)) return false
    throw error
  }
}
