import {
  assert,
  ErrorCode,
  errorName,
  IoError,
  type ObjectCall,
  type ObjectDone,
  type ObjectStore,
  type Timer,
  TokenBucket,
  type World,
} from '@millrace/base'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import {
  encodeManifest,
  encodePage,
  type ManifestCache,
  objectKey,
  type TierRequest,
  Bucket,
  isHeld,
  parseObjectKey,
  parseObjectName,
  partitionPrefix,
  SegmentRewrite,
  type TieredPartition,
} from '@millrace/tiering'
import { readHolds } from '@millrace/metadata'
import type { Membership } from '../controller-link/membership.ts'
import type { BrokerReplica } from '../replicas/replica.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { BrokerConfig } from '../types.ts'
import { SegmentUpload } from './segment-upload.ts'

/** A new rate limit takes effect after this time at the latest. */
const MAX_WAIT_US = 1_000_000

export interface TierIoDeps {
  readonly world: World
  readonly config: BrokerConfig
  readonly membership: Membership
  readonly store: ObjectStore
  /** The store without the ownership check. It also lists the objects that a restore has put a hold on. */
  readonly unguardedStore: ObjectStore
  readonly manifests: ManifestCache
}

/**
 * Performs I/O for the tiered storage state machines. All of the broker's uploads share one rate limit, and take turns.
 */
export class TierIo {
  private readonly deps: TierIoDeps
  private readonly tokens: TokenBucket
  private readonly throttled = new Set<{ readonly bytes: number; readonly proceed: () => void }>()
  private isAdmitting = false

  constructor(deps: TierIoDeps) {
    this.deps = deps
    this.tokens = new TokenBucket(deps.world.clock)
  }

  /** The current value of a numeric broker setting. */
  setting(name: string): number {
    const { membership, config } = this.deps
    return parseInteger(brokerConfigValue(brokerProperties(membership.image, config.nodeId, config.properties), name))
  }

  perform(request: TierRequest, done: ObjectDone<unknown>, replica?: BrokerReplica): ObjectCall | void {
    const { world, store, manifests, membership } = this.deps
    switch (request.kind) {
      case 'readManifest':
        return manifests.manifest(request.partition, request.name, done)
      case 'readPage':
        return manifests.page(request.partition, request.name, done)
      case 'writeManifest':
        return this.put(request, encodeManifest(request.content), done)
      case 'writePage':
        return this.put(request, encodePage(request.content), done)
      case 'writeSegment': {
        assert(replica !== undefined, 'only a partition uploads segments')
        const timeoutUs = this.setting('remote.log.request.timeout.ms') * 1000
        return new SegmentUpload({ world, store, timeoutUs, throttle: this.throttle }, replica, request).start(done)
      }
      case 'eraseSegment': {
        const bucket = new Bucket(store, world)
        const throttle = (bytes: number): Promise<void> =>
          bucket.call((ended) => this.throttle(bytes, () => ended(null)))
        return asCall(bucket, new SegmentRewrite(bucket, request, throttle).run(), done)
      }
      case 'checkHeld': {
        const bucket = new Bucket(this.deps.unguardedStore, world)
        return asCall(bucket, this.checkHeld(bucket, request.partition), done)
      }
      case 'list':
        return store.list(request.query, done)
      case 'remove':
        return store.remove(request.key, done)
      case 'abortUploads':
        return store.abortUploads(request.prefix, request.ageMs, done)
      case 'commit':
        return membership.tiers.commit(request.commit, (code) => done(controllerError(code), undefined))
      case 'purged':
        return membership.tiers.purged(request.topicId, (code) => done(controllerError(code), undefined))
    }
  }

  private async checkHeld(bucket: Bucket, partition: TieredPartition): Promise<void> {
    const { image } = this.deps.membership
    if (readHolds(image, partition.topicId, partition.partition).length === 0) return
    const { objects } = await bucket.list({ prefix: partitionPrefix(partition) })
    const held = objects.find(
      ({ key }) => isHeld(image, key) && parseObjectName(parseObjectKey(key)?.name ?? '')?.kind === 'segment',
    )
    if (held !== undefined)
      throw new IoError('EOTHER', held.key, 'a restore has left this segment out of the log, but kept it; delete it')
  }

  private put(
    { partition, name, content }: Extract<TierRequest, { content: unknown }>,
    bytes: Uint8Array,
    done: ObjectDone<void>,
  ): ObjectCall {
    return this.deps.store.put(objectKey(partition, name), bytes, (error) => {
      if (error === null) this.deps.manifests.put(partition, name, content)
      done(error)
    })
  }

  readonly throttle = (bytes: number, proceed: () => void): Timer => {
    const waiter = { bytes, proceed }
    this.throttled.add(waiter)
    if (!this.isAdmitting) this.deps.world.timers.endOfTurn(() => this.admit())
    this.isAdmitting = true
    return { cancel: () => void this.throttled.delete(waiter) }
  }

  private admit(): void {
    this.tokens.rate = this.setting('remote.log.manager.copy.max.bytes.per.second')
    // Iterate over a copy, because a resumed upload may queue its next chunk.
    for (const waiter of Array.from(this.throttled)) {
      if (this.tokens.waitUs() > 0) break
      if (!this.throttled.delete(waiter)) continue
      this.tokens.take(waiter.bytes)
      waiter.proceed()
    }
    this.isAdmitting = this.throttled.size > 0
    if (this.isAdmitting) this.deps.world.timers.after(this.tokens.waitUs(MAX_WAIT_US), () => this.admit())
  }
}

/** Passes on the outcome of work that ends when its bucket is closed. */
function asCall(bucket: Bucket, work: Promise<unknown>, done: ObjectDone<unknown>): ObjectCall {
  void work.then(
    (result) => done(null, result),
    (error: unknown) => {
      if (!(error instanceof IoError)) throw error
      done(error, undefined)
    },
  )
  return { cancel: () => bucket.close() }
}

function controllerError(code: ErrorCode): IoError | null {
  if (code === ErrorCode.NONE) return null
  const hint = code === ErrorCode.INVALID_CONFIG ? '; check that all brokers have the same remote.log.storage.url' : ''
  return new IoError('EAGAIN', '', `the controller has not confirmed the change: ${errorName(code)}${hint}`)
}
