import type { LogDirReplica } from '@millrace/client'
import {
  decodeManifest,
  decodePage,
  objectKey,
  parseObjectKey,
  parseObjectName,
  TOPICS_PREFIX,
} from '@millrace/tiering'
import type { TestBucket } from '../../harness/cluster/test-bucket.ts'

/**
 * Checks that the bucket contains nothing but each partition's newest manifest and the objects listed in it. Also
 * checks that the brokers' reports agree with those manifests.
 */
export async function auditBucket(
  bucket: TestBucket,
  replicas: readonly LogDirReplica[],
): Promise<{ readonly objects: number; readonly problems: readonly string[] }> {
  const listed = await bucket.list(TOPICS_PREFIX)
  const unclaimed = new Map(listed.map(({ key, bytes }) => [key, bytes]))
  const problems: string[] = []
  const claim = (key: string): boolean => {
    if (!unclaimed.has(key)) problems.push(`${key} is in a manifest, but not in the bucket`)
    return unclaimed.delete(key)
  }
  const newest = newestManifests([...unclaimed.keys()])
  for (const [name, ofPartition] of Map.groupBy(replicas, ({ topic, partition }) => `${topic}-${partition}`)) {
    const key = newest.get(name) ?? ''
    if (!unclaimed.delete(key)) {
      problems.push(`${name} has no manifest`)
      continue
    }
    const manifest = decodeManifest(await bucket.read(key), key)
    const segments = [...manifest.segments]
    for (const page of manifest.pages.map((entry) => objectKey(manifest, entry.name)))
      if (claim(page)) segments.push(...decodePage(await bucket.read(page), page))
    for (const segment of segments) {
      const object = objectKey(manifest, segment.name)
      const [found, expected] = [unclaimed.get(object), segment.bytes + segment.indexBytes]
      if (claim(object) && found !== expected) problems.push(`${object} has ${found} bytes instead of ${expected}`)
    }
    const bytes = segments.reduce((sum, segment) => sum + segment.bytes, 0)
    if (ofPartition.some(({ remote }) => remote?.bytes !== bytes))
      problems.push(`${key} is not the manifest that the brokers use`)
  }
  return {
    objects: listed.length,
    problems: [...problems, ...Array.from(unclaimed.keys(), (key) => `${key} is in no manifest`)],
  }
}

function newestManifests(keys: readonly string[]): ReadonlyMap<string, string> {
  const newest = new Map<string, string>()
  for (const key of keys.toSorted()) {
    const found = parseObjectKey(key)
    if (found !== null && parseObjectName(found.name)?.kind === 'manifest')
      newest.set(`${found.topic}-${found.partition}`, key)
  }
  return newest
}
