import { type Done, IoError, type ObjectStore } from '@millrace/base'
import { objectKey } from '../format/keys.ts'
import { decodeManifest, decodePage } from '../format/manifest.ts'
import type { Manifest, RemoteSegment, TieredPartition } from '../format/types.ts'
import { ObjectCache } from './object-cache.ts'

/** The estimated memory of one decoded manifest entry. */
const SPAN_BYTES = 256

type Listing = Manifest | readonly RemoteSegment[]

/**
 * Caches recently used manifests and pages, up to `LIMITS.remoteIndexBytes`. On a cache hit, the callback runs
 * synchronously. The store's calls must have deadlines.
 */
export class ManifestCache {
  private readonly cache: ObjectCache<Listing>

  constructor(store: ObjectStore) {
    this.cache = new ObjectCache(
      store,
      (listing) => SPAN_BYTES * ('pages' in listing ? listing.pages.length + listing.segments.length : listing.length),
    )
  }

  manifest(partition: TieredPartition, name: string, done: Done<Manifest>): void {
    const key = objectKey(partition, name)
    const decode = (bytes: Uint8Array): Manifest => {
      const manifest = decodeManifest(bytes, key)
      if (manifest.topicId === partition.topicId && manifest.partition === partition.partition) return manifest
      throw new IoError(
        'EIO',
        key,
        `the manifest belongs to ${manifest.topic}-${manifest.partition} with ID ${manifest.topicId}`,
      )
    }
    this.cache.get({ key, range: null, decode }, done as Done<Listing>)
  }

  page(partition: TieredPartition, name: string, done: Done<readonly RemoteSegment[]>): void {
    const key = objectKey(partition, name)
    this.cache.get({ key, range: null, decode: (bytes) => decodePage(bytes, key) }, done as Done<Listing>)
  }

  /** Caches a manifest or page that this broker has just written, so that readers do not have to download it. */
  put(partition: TieredPartition, name: string, written: Listing): void {
    this.cache.put(objectKey(partition, name), written)
  }
}
