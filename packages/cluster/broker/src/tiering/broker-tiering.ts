import { MillraceError, type ObjectStore, withDeadlines } from '@millrace/base'
import { brokerConfigValue, parseWhole } from '@millrace/settings'
import { BucketOwnership, ManifestCache, ownedStore } from '@millrace/tiering'
import { bucketCounts, countedStore } from './counted-store.ts'
import { RemoteReads, type RemoteReadsParts } from './remote-reads.ts'
import type { TieringStatus, UploadBacklog } from './status.ts'
import { TierProtection } from './tier-protection.ts'
import { Uploads, type UploadsParts } from './uploads.ts'

export type TieringParts = Omit<UploadsParts, 'store' | 'manifests' | 'protection'> & RemoteReadsParts

/** Null without `remote.log.storage.url`. */
export function createTiering(parts: TieringParts): BrokerTiering | null {
  const url = brokerConfigValue(parts.config.properties, 'remote.log.storage.url')
  if (url === '') return null
  const bucket = parts.world.openObjectStore?.(url)
  if (bucket !== undefined) return new BrokerTiering(parts, bucket)
  const fix = 'Remove the setting.'
  throw new MillraceError('CONFIG_INVALID', 'remote.log.storage.url is not supported in this environment', { fix })
}

/** The parts of a broker that use the bucket. */
export class BrokerTiering {
  /** Its calls have deadlines, and are counted. */
  readonly unguardedStore: ObjectStore
  /** The same, but it changes nothing unless the cluster owns the bucket. Only a restore uses the other one. */
  readonly store: ObjectStore
  readonly ownership: BucketOwnership
  readonly manifests: ManifestCache
  readonly protection: TierProtection
  readonly uploads: Uploads
  readonly reads: RemoteReads
  private readonly requests = bucketCounts()

  constructor(parts: TieringParts, bucket: ObjectStore) {
    const setting = 'remote.log.request.timeout.ms'
    const timeoutUs = parseWhole(brokerConfigValue(parts.config.properties, setting)) * 1000
    this.unguardedStore = countedStore(withDeadlines(bucket, parts.world.timers, timeoutUs, setting), this.requests)
    const leaseMs = parseWhole(brokerConfigValue(parts.config.properties, 'remote.log.owner.lease.ms'))
    const owned = { world: parts.world, image: parts.membership.image, store: this.unguardedStore, leaseMs }
    this.ownership = new BucketOwnership(owned, parts.membership.tiers)
    this.store = ownedStore(owned, this.ownership)
    this.manifests = new ManifestCache(this.store)
    this.reads = new RemoteReads(parts, this.store, this.manifests)
    this.protection = new TierProtection(parts.membership.image)
    this.uploads = new Uploads({ ...parts, store: this.store, manifests: this.manifests, protection: this.protection })
  }

  /** To be called once the log directories are open. */
  start(): void {
    this.ownership.start()
    this.uploads.start()
    this.reads.start()
  }

  stop(): void {
    this.ownership.stop()
    this.uploads.stop()
    this.reads.reader.stop()
    this.store.close()
  }

  /** Zeros unless this broker leads the partition and uploads its segments. */
  backlog(partition: { readonly topicId: string; readonly partition: number }): UploadBacklog {
    return this.uploads.backlog(partition)
  }

  status(): TieringStatus {
    return {
      ...this.uploads.status(),
      reads: this.reads.reader.status(),
      url: this.store.url,
      requests: structuredClone(this.requests),
    }
  }
}
