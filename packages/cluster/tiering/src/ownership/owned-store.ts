import { IoError, type ObjectCall, type ObjectDone, type ObjectStore, type Uuid } from '@millrace/base'
import { holdsOf } from '@millrace/metadata'
import { type ObjectOrigin, parseObjectKey, parseObjectName } from '../format/keys.ts'
import type { BucketOwnership, OwnershipParts } from './bucket-ownership.ts'

type Image = OwnershipParts['image']

const OUTDATED =
  'this object is newer than the metadata, so its folder is not swept; if the controllers were restored from a backup, stop this cluster and run "millrace restore" in an empty one'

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
      store.list(query, (error, page) => {
        if (error !== null) return done(error, page)
        const ahead = page.objects.find(({ key }) => isAhead(image, key))
        if (ahead !== undefined) return done(new IoError('EOTHER', ahead.key, OUTDATED), page)
        return done(null, { ...page, objects: page.objects.filter(({ key }) => !isHeld(image, key)) })
      }),
    close: () => {
      isClosed = true
      store.close()
    },
  }
}

/** An upload is only one version ahead of the head. Manifests are listed first, so a sweep fails before it reaches their segments. */
function isAhead(image: Image, key: string): boolean {
  const object = topicObject(image, key)
  return object !== null && object.version > (image.tierHead(object.topicId, object.partition)?.version ?? 0) + 1
}

function isHeld(image: Image, key: string): boolean {
  const object = topicObject(image, key)
  if (object === null) return false
  return holdsOf(image, object.topicId, object.partition).some(
    ({ belowEpoch, aboveVersion }) => object.leaderEpoch < belowEpoch && object.version > aboveVersion,
  )
}

/** Null for a deleted topic, whose objects need no protection. */
function topicObject(image: Image, key: string): (ObjectOrigin & { topicId: Uuid; partition: number }) | null {
  const place = parseObjectKey(key)
  const origin = place === null ? null : parseObjectName(place.name)
  return place === null || origin === null || !image.topics.has(place.topicId) ? null : { ...place, ...origin }
}
