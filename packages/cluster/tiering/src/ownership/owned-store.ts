import type { IoError, ObjectCall, ObjectDone, ObjectStore } from '@millrace/base'
import { readHolds } from '@millrace/metadata'
import { parseObjectKey, parseObjectName } from '../format/keys.ts'
import type { BucketOwnership, OwnershipDeps } from './bucket-ownership.ts'

/**
 * Wraps a store to enforce bucket ownership. Writes and removals are rejected if another cluster owns the bucket, or if
 * this cluster's metadata is outdated. Listings hide the objects that a restore has marked for keeping (a "hold"), so
 * that garbage collection does not remove them.
 */
export function ownedStore({ store, world, image }: OwnershipDeps, ownership: BucketOwnership): ObjectStore {
  let isClosed = false
  const refuse = (error: IoError | null, done: ObjectDone<void>): ObjectCall | null =>
    error && world.timers.after(0, () => (isClosed ? undefined : done(error)))
  // Count failed calls as changes too, because they may still have taken effect.
  const tracked =
    (done: ObjectDone<void>): ObjectDone<void> =>
    (error) => {
      ownership.bucketChanged()
      done(error)
    }
  return {
    url: store.url,
    put: (key, bytes, done) => refuse(ownership.writeError(key), done) ?? store.put(key, bytes, tracked(done)),
    upload: (key, source, done) => refuse(ownership.writeError(key), done) ?? store.upload(key, source, tracked(done)),
    remove: (key, done) => refuse(ownership.removalError(key), done) ?? store.remove(key, tracked(done)),
    abortUploads: (prefix, ageMs, done) =>
      refuse(ownership.removalError(prefix), done) ?? store.abortUploads(prefix, ageMs, done),
    get: (key, range, done) => store.get(key, range, done),
    list: (query, done) =>
      store.list(query, (error, page) => {
        if (error !== null) return done(error, page)
        return done(null, { ...page, objects: page.objects.filter(({ key }) => !isHeld(image, key)) })
      }),
    close: () => {
      isClosed = true
      store.close()
    },
  }
}

/**
 * Whether a restore has put a hold on this object, which protects it from garbage collection. Holds do not apply to
 * deleted topics.
 */
export function isHeld(image: OwnershipDeps['image'], key: string): boolean {
  const object = parseObjectKey(key)
  const origin = object && parseObjectName(object.name)
  if (object === null || origin === null || !image.topics.has(object.topicId)) return false
  return readHolds(image, object.topicId, object.partition).some(
    ({ belowEpoch, aboveVersion }) => origin.leaderEpoch < belowEpoch && origin.version > aboveVersion,
  )
}
