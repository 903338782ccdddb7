import { MillraceError, type ObjectStore, type World } from '@millrace/base'
import { brokerConfigValue } from '@millrace/settings'
import type { Membership } from '../controller-link/membership.ts'
import type { BrokerConfig } from '../types.ts'
import { bucketCounts, countedStore } from './counted-store.ts'
import type { TieringStatus, UploadBacklog } from './status.ts'

export interface TieringParts {
  readonly world: World
  readonly config: BrokerConfig
  readonly membership: Membership
}

/** Null without `remote.log.storage.url`. */
export function createTiering(parts: TieringParts): BrokerTiering | null {
  const url = brokerConfigValue(parts.config.properties, 'remote.log.storage.url')
  if (url === '') return null
  const bucket = parts.world.openObjectStore?.(url)
  if (bucket !== undefined) return new BrokerTiering(parts, bucket)
  const fix = 'Remove the setting.'
  throw new MillraceError('CONFIG_INVALID', 'remote.log.storage.url is not supported in this environment', { fix })
}

const NO_BACKLOG: UploadBacklog = { pendingBytes: 0, pendingSegments: 0, oldestPendingMs: 0 }

/** The parts of a broker that use the bucket. */
export class BrokerTiering {
  /** Its calls have deadlines, and are counted. */
  readonly store: ObjectStore
  private readonly requests = bucketCounts()

  constructor(_parts: TieringParts, bucket: ObjectStore) {
    this.store = countedStore(bucket, this.requests)
  }

  /** To be called once the log directories are open. */
  start(): void {}

  stop(): void {
    this.store.close()
  }

  /** Zeros unless this broker leads the partition and uploads its segments. */
  backlog(_partition: { readonly topicId: string; readonly partition: number }): UploadBacklog {
    return NO_BACKLOG
  }

  status(): TieringStatus {
    return {
      ...NO_BACKLOG,
      ...{ uploadedBytes: 0, uploadedSegments: 0, failures: 0, lastError: null, sweeps: 0, sweptObjects: 0 },
      ...{ topics: [], sweepRounds: 0 },
      url: this.store.url,
      requests: structuredClone(this.requests),
    }
  }
}
