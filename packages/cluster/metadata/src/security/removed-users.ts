import type { Properties } from '@millrace/settings'
import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'

/**
 * The number of recently removed users that are tracked, not counting super users. It is limited because applications
 * may create and remove users constantly.
 */
const MAX_OTHERS = 1000

/**
 * Whether the user's stored credentials were removed. If so, the bootstrap password in the nodes' properties files must
 * not become valid again.
 */
export function wasRemoved(image: Pick<ClusterImage, 'table'>, user: string): boolean {
  return image.table('removedUser').has(user)
}

/** Returns the records that mark users as removed. A user who is already marked becomes the most recent entry. */
export function removalRecords(
  image: Pick<ClusterImage, 'table'>,
  users: readonly string[],
  properties: Properties,
): readonly MetadataRecord[] {
  if (users.length === 0) return []
  const removed = new Set(users)
  const known = [...image.table('removedUser').keys()]
  const superUsers = new Set((properties.get('super.users') ?? '').split(';').map((name) => name.trim()))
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
