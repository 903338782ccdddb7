import type { IoError, ObjectCall, ObjectDone, ObjectStore } from '@millrace/base'
import { readHolds } from '@millrace/metadata'
import { parseObjectKey, parseObjectName } from '../format/keys.ts'
import type { BucketOwnership, OwnershipDeps } from './bucket-ownership.ts'

/**
 * A store that changes nothing unless the cluster owns the bucket, and its metadata is not older than the bucket. Its listings leave out
 * held objects, so that no sweep removes them.
 */
export function ownedStore({ store, world, image }: OwnershipDeps, ownership: BucketOwnership): ObjectStore {
  let isClosed = false
  const refuse = (error: IoError | null, done: ObjectDone<void>): ObjectCall | null =>
    error && world.timers.after(0, () => (isClosed ? undefined : done(error)))
  // A call that has failed may have changed the bucket, too.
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

/** The objects of a deleted topic need no protection. */
function isHeld(image: OwnershipDeps['image'], key: string): boolean {
  const object = parseObjectKey(key)
  const origin = object && parseObjectName(object.name)
  if (object === null || origin === null || !image.topics.has(object.topicId)) return false
  return readHolds(image, object.topicId, object.partition).some(
    ({ belowEpoch, aboveVersion }) => origin.leaderEpoch < belowEpoch && origin.version > aboveVersion,
  )
}
