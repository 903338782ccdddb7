import { ErrorCode, type ObjectStore, type World } from '@millrace/base'
import { brokerConfigValue, parseInteger } from '@millrace/settings'
import { REMOTE_CACHE } from '@millrace/storage'
import { type ManifestCache, type RemoteLog, RemoteReader } from '@millrace/tiering'
import type { Membership } from '../controller-link/membership.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { ReplicaState } from '../replicas/replica-state.ts'
import { brokerProperties } from '../replicas/topic-settings.ts'
import type { BrokerConfig } from '../types.ts'
import type { KnownErasures } from '../erasure/known-erasures.ts'

/** A replica as the read path sees it. */
export interface ReadReplica extends ReplicaState {
  readonly outOfService: ErrorCode
  /** Notifies the waiting fetches at the end of the turn. */
  touch(): void
}

export interface RemoteReadsDeps {
  readonly world: World
  readonly config: BrokerConfig
  readonly membership: Membership
  readonly directories: LogDirectories
  readonly erasures: KnownErasures
}

/** Connects the reader of the remote tier to this broker's settings, disks and replicas. */
export class RemoteReads {
  readonly reader: RemoteReader
  /** The directory of the disk cache, once it is set up. */
  directory: string | null = null
  private readonly deps: RemoteReadsDeps
  private readonly logs = new WeakMap<ReadReplica, RemoteLog>()

  constructor(deps: RemoteReadsDeps, store: ObjectStore, manifests: ManifestCache) {
    const { world, config, membership } = deps
    const bytesPerSecond = (): number => {
      const properties = brokerProperties(membership.image, config.nodeId, config.properties)
      return parseInteger(brokerConfigValue(properties, 'remote.log.manager.fetch.max.bytes.per.second'))
    }
    this.deps = deps
    this.reader = new RemoteReader({ world, store, manifests, bytesPerSecond })
  }

  /** Sets up the disk cache. Call it once the log directories are open. */
  start(): void {
    const { nodeId, properties } = this.deps.config
    const [first] = this.deps.directories.usable
    if (first === undefined) return
    this.directory = brokerConfigValue(properties, 'remote.log.cache.dir') || `${first.path}/${REMOTE_CACHE}`
    this.reader.useDisk({
      directory: this.directory,
      nodeId,
      maxBytes: parseInteger(brokerConfigValue(properties, 'remote.log.cache.bytes')),
      // Always leave room for the partition logs. Even a custom cache directory may share a file system with them.
      reserveBytes: () => first.logs.neededBytes,
    })
  }

  /** Resolves when the disk cache has no chunk from before the known erasures. */
  dropErased(): Promise<void> {
    return this.reader.dropOutdated()
  }

  /** Returns the replica's remote log. It is the same object until the leader epoch or the topic's erasures change. */
  remoteLog(replica: ReadReplica): RemoteLog {
    const known = this.logs.get(replica)
    if (known?.isOver() === false) return known
    const { topic, topicId, partition } = replica.image
    const { leaderEpoch } = replica.machine
    const { erasures } = this.deps
    const erased = erasures.topics.get(topicId)
    const isOutdated = (): boolean => erasures.topics.get(topicId) !== erased
    const isUnclean = erased?.hasUncleanTier === true
    const log: RemoteLog = {
      topic,
      topicId,
      partition,
      bounds: () => ({ head: replica.tierHead, logStart: replica.logStart, localStart: localStart(replica) }),
      isOver: () =>
        replica.outOfService !== ErrorCode.NONE || replica.machine.leaderEpoch !== leaderEpoch || isOutdated(),
      erase: isUnclean ? (batch) => erasures.erase(log, batch) : undefined,
      isMemoryOnly: () => isUnclean || isOutdated(),
      wake: () => replica.touch(),
    }
    this.logs.set(replica, log)
    return log
  }
}

/** The first offset that clients read from the local log. */
export function localStart({ machine, logStart }: ReplicaState): number {
  return Math.max(machine.logStart, logStart)
}

/** Whether the offset is only in the bucket. */
export function isRemote(replica: ReplicaState, offset: number): boolean {
  return offset < replica.machine.logStart && offset >= replica.logStart
}
