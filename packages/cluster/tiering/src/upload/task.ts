import type { ObjectPage, ObjectQuery, Uuid } from '@millrace/base'
import type { TierCommit } from '@millrace/metadata'
import type { Manifest, RemoteSegment, TieredPartition } from '../format/types.ts'

/** An object under a partition's prefix. */
interface Named {
  readonly partition: TieredPartition
  readonly name: string
}

/** The offsets from `from` up to, but not including, `below`. */
export interface OffsetRange {
  readonly from: number
  readonly below: number
}

/** A request from a task to the bucket or the controller. */
export type TierRequest =
  | (Named & { readonly kind: 'readManifest' })
  | (Named & { readonly kind: 'readPage' })
  | (Named & { readonly kind: 'writeManifest'; readonly content: Manifest })
  | (Named & { readonly kind: 'writePage'; readonly content: readonly RemoteSegment[] })
  | (Named & OffsetRange & { readonly kind: 'writeSegment' })
  | (Named & {
      readonly kind: 'eraseSegment'
      readonly segment: RemoteSegment
      /** Returns a batch without its erased records, or null if it cannot be read. */
      readonly erase: (batch: Uint8Array) => Uint8Array | null
    })
  // Fails if the partition has objects that a restore has left out of its log.
  | { readonly kind: 'checkHeld'; readonly partition: TieredPartition }
  | { readonly kind: 'list'; readonly query: ObjectQuery }
  | { readonly kind: 'remove'; readonly key: string }
  | { readonly kind: 'abortUploads'; readonly prefix: string; readonly ageMs: number }
  | { readonly kind: 'commit'; readonly commit: TierCommit }
  | { readonly kind: 'purged'; readonly topicId: Uuid }

interface Results {
  readonly readManifest: Manifest
  readonly readPage: readonly RemoteSegment[]
  readonly writeSegment: RemoteSegment
  readonly eraseSegment: RemoteSegment | null
  readonly list: ObjectPage
}

export type ResultOf<R extends TierRequest> = R['kind'] extends keyof Results ? Results[R['kind']] : void

/**
 * A generator that does no I/O itself. It yields requests, and the driver either resumes it with the result or throws
 * an `IoError` into it. A failed request may still take effect. The driver may abandon a task at any step.
 */
export type Task<T = void> = Generator<TierRequest, T, unknown>

/** Recurring work. A job has one task at a time, and its failures do not delay other jobs. */
export interface Job {
  /** What the job does, phrased to follow "cannot" in error messages. */
  readonly action: string
  /** Returns the pool that the next task needs, or null if there is nothing to do. */
  due(): 'controller' | 'bucket' | 'upload' | 'cleanup' | 'topicCleanup' | null
  run(): Task
}

export function* perform<R extends TierRequest>(request: R): Task<ResultOf<R>> {
  return (yield request) as ResultOf<R>
}
