import { MillraceError, type ObjectStore, withDeadlines, type ObjectDone, type ObjectSource } from '@millrace/base'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import { BucketOwnership, ManifestCache, ownedStore } from '@millrace/tiering'
import { NO_TIER_HEAD } from '@millrace/metadata'
import { BrokerReplica } from '../replicas/replica.ts'
import type { Replica } from '../types.ts'
import { RemoteReads, type RemoteReadsDeps } from './remote-reads.ts'
import type { TieringStatus, UploadBacklog, RemoteSizes, BucketCall, BucketCallCounts } from './status.ts'
import { TierProtection } from './tier-protection.ts'
import { Uploads, type UploadsDeps } from './uploads.ts'

export type TieringDeps = Omit<UploadsDeps, 'store' | 'unguardedStore' | 'manifests' | 'protection'> & RemoteReadsDeps

/** Creates the tiered storage components, or returns null if `remote.log.storage.url` is not set. */
export function createTiering(deps: TieringDeps): BrokerTiering | null {
  const url = brokerConfigValue(deps.config.properties, 'remote.log.storage.url')
  if (url === '') return null
  const bucket = deps.world.openObjectStore?.(url)
  if (bucket !== undefined) return new BrokerTiering(deps, bucket)
  const fix = 'Remove the setting.'
  throw new MillraceError('CONFIG_INVALID', 'remote.log.storage.url is not supported in this environment', { fix })
}

/** The components of a broker that use the bucket. */
export class BrokerTiering {
  /** The object store, with timeouts and request metrics but without the bucket ownership check. */
  readonly unguardedStore: ObjectStore
  /**
   * The object store, wrapped to refuse writes unless this cluster owns the bucket. Only a restore bypasses this check,
   * through `unguardedStore`.
   */
  readonly store: ObjectStore
  readonly ownership: BucketOwnership
  readonly manifests: ManifestCache
  readonly protection: TierProtection
  readonly uploads: Uploads
  readonly reads: RemoteReads
  private readonly requests = bucketCounts()

  constructor(deps: TieringDeps, bucket: ObjectStore) {
    const { world, config, membership } = deps
    const setting = 'remote.log.request.timeout.ms'
    const timeoutUs = parseInteger(brokerConfigValue(config.properties, setting)) * 1000
    this.unguardedStore = countedStore(withDeadlines(bucket, world.timers, timeoutUs, setting), this.requests)
    const leaseMs = parseInteger(brokerConfigValue(config.properties, 'remote.log.owner.lease.ms'))
    const owned = { world, image: membership.image, store: this.unguardedStore, leaseMs }
    this.ownership = new BucketOwnership(owned, membership.tiers)
    const store = (this.store = ownedStore(owned, this.ownership))
    const manifests = (this.manifests = new ManifestCache(store))
    this.reads = new RemoteReads(deps, store, manifests)
    const protection = (this.protection = new TierProtection(membership.image))
    this.uploads = new Uploads({ ...deps, store, unguardedStore: this.unguardedStore, manifests, protection })
  }

  /** Starts tiered storage. Call it once the log directories are open. */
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

  /** The bytes of segments and metadata that this broker has streamed to the bucket. */
  get uploadedBytes(): number {
    return this.requests.upload.bytes
  }

  /** Returns a partition's upload backlog, which is zero unless this broker leads and uploads it. */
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

/** Returns the sizes of a replica's remote tier, or null if its topic is not tiered. */
export function computeRemoteSizes(replica: Replica, tiering: BrokerTiering | null): RemoteSizes | null {
  if (!(replica instanceof BrokerReplica) || !replica.settings.config.remoteStorageEnable) return null
  const { bytes, endOffset: uploadedEnd } = replica.tierHead ?? NO_TIER_HEAD
  const { sizeBytes, logStart, endOffset } = replica.log
  const { pendingBytes = 0, oldestPendingMs = 0 } = tiering?.backlog(replica) ?? {}
  const onlyLocal = Math.max(0, endOffset - Math.max(logStart, uploadedEnd)) / Math.max(1, endOffset - logStart)
  return {
    bytes,
    logBytes: bytes + Math.round(onlyLocal * sizeBytes),
    pendingBytes,
    pendingMs: Math.round(oldestPendingMs),
  }
}

type BucketCounts = Readonly<Record<BucketCall, BucketCallCounts>>

const zero = (): BucketCallCounts => ({ requests: 0, failures: 0, bytes: 0 })

function bucketCounts(): BucketCounts {
  return { put: zero(), upload: zero(), get: zero(), list: zero(), remove: zero(), abortUploads: zero() }
}

/** Counts the calls to a store, and the bytes that they transfer. */
function countedStore(store: ObjectStore, counts: BucketCounts): ObjectStore {
  const counted = <T>(kind: BucketCall, done: ObjectDone<T>, sentBytes = 0): ObjectDone<T> => {
    counts[kind].requests++
    counts[kind].bytes += sentBytes
    return (error, value) => {
      if (error !== null) counts[kind].failures++
      else if (value instanceof Uint8Array) counts[kind].bytes += value.length
      done(error, value)
    }
  }
  const countedSource =
    (source: ObjectSource): ObjectSource =>
    (done) =>
      source((error, parts) => {
        if (error === null) for (const part of parts ?? []) counts.upload.bytes += part.length
        done(error, parts)
      })
  return {
    url: store.url,
    put: (key, bytes, done) => store.put(key, bytes, counted('put', done, bytes.length)),
    upload: (key, source, done) => store.upload(key, countedSource(source), counted('upload', done)),
    get: (key, range, done) => store.get(key, range, counted('get', done)),
    list: (query, done) => store.list(query, counted('list', done)),
    remove: (key, done) => store.remove(key, counted('remove', done)),
    abortUploads: (prefix, ageMs, done) => store.abortUploads(prefix, ageMs, counted('abortUploads', done)),
    close: () => store.close(),
  }
}
