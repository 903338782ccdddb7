import { IoError, type ObjectCall, type ObjectDone, type ObjectStore } from '@millrace/base'
import { holdsOf } from '@millrace/metadata'
import { parseObjectKey, parseObjectName } from '../format/keys.ts'
import type { BucketOwnership, OwnershipParts } from './bucket-ownership.ts'

/** A store that changes nothing unless the cluster owns the bucket. Its listings leave out held objects, so that no sweep removes them. */
export function ownedStore({ store, world, image }: OwnershipParts, ownership: BucketOwnership): ObjectStore {
  let isClosed = false
  const refusal = (key: string, done: ObjectDone<void>): ObjectCall | null => {
    if (ownership.mayWrite) return null
    const code = ownership.state === 'unconfirmed' ? 'EAGAIN' : 'EACCES'
    const error = new IoError(code, key, ownership.problem ?? 'the ownership of the bucket is not confirmed yet')
    return world.timers.after(0, () => (isClosed ? undefined : done(error)))
  }
  return {
    url: store.url,
    put: (key, bytes, done) => refusal(key, done) ?? store.put(key, bytes, done),
    upload: (key, source, done) => refusal(key, done) ?? store.upload(key, source, done),
    remove: (key, done) => refusal(key, done) ?? store.remove(key, done),
    abortUploads: (prefix, ageMs, done) => refusal(prefix, done) ?? store.abortUploads(prefix, ageMs, done),
    get: (key, range, done) => store.get(key, range, done),
    list: (query, done) =>
      store.list(query, (error, page) =>
        done(
          error,
          error === null ? { ...page, objects: page.objects.filter(({ key }) => !isHeld(image, key)) } : page,
        ),
      ),
    close: () => {
      isClosed = true
      store.close()
    },
  }
}

/** A hold ends with its topic. */
function isHeld(image: OwnershipParts['image'], key: string): boolean {
  const place = parseObjectKey(key)
  const origin = place === null ? null : parseObjectName(place.name)
  if (place === null || origin === null || !image.topics.has(place.topicId)) return false
  return holdsOf(image, place.topicId, place.partition).some(
    ({ belowEpoch, aboveVersion }) => origin.leaderEpoch < belowEpoch && origin.version > aboveVersion,
  )
}
