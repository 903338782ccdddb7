import type { Clock, Logger } from '@millrace/base'
import type { Properties } from '@millrace/settings'
import type { ClusterImage } from '@millrace/metadata'
import type { Proposals } from '../proposals.ts'
import type { Quorum } from '../quorum/types.ts'
import type { MutationQuota } from './mutation-quota.ts'

export interface AdminDeps {
  readonly quorum: Quorum
  readonly image: ClusterImage
  readonly properties: Properties
  readonly log: Logger
  readonly clock: Clock
}

/** What the handler of one request uses. */
export interface RequestContext extends AdminDeps {
  /** If a decision fails, the client gets an error. */
  readonly proposals: Pick<Proposals, 'submit'>
  readonly mutationQuota: MutationQuota
}

/** Gets the response of a handler when it is committed; null if another controller takes over, with the index of `ResponseCallback`. */
export type Reply<R> = (response: R | null, index: number) => void
export type AdminHandler<Q, R> = (deps: RequestContext, request: Q, reply: Reply<R>, version: number) => void
