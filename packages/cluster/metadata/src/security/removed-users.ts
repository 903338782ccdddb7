import type { Properties } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'

/** Applications may create and remove users all day, so only the most recent ones are tracked, besides the super users. */
const MAX_OTHERS = 1000

/**
 * Whether the user had a password in the cluster and was removed. The password in the properties files of the nodes, which that one replaced, must not become valid
 * again.
 */
export function wasRemoved(image: Pick<ClusterImage, 'table'>, user: string): boolean {
  return image.table('removedUser').has(user)
}

/** The records that track users who are being removed. Users who are already tracked become the most recent ones again. */
export function removalRecords(
  image: Pick<ClusterImage, 'table'>,
  users: readonly string[],
  properties: Properties,
): readonly MetadataRecord[] {
  if (users.length === 0) return []
  const removed = new Set(users)
  const known = [...image.table('removedUser').keys()]
  const superUsers = new Set((properties.get('super.users') ?? '').split(';').map((one) => one.trim()))
  const others = [...known.filter((user) => !removed.has(user)), ...users].filter(
    (user) => !superUsers.has(`User:${user}`),
  )
  const forgotten = new Set(others.slice(0, Math.max(0, others.length - MAX_OTHERS)))
  return [
    ...known
      .filter((user) => removed.has(user) || forgotten.has(user))
      .map((user) => rowRecord('removedUser', user, null)),
    ...users.filter((user) => !forgotten.has(user)).map((user) => rowRecord('removedUser', user, {})),
  ]
}
