import { type IoError, isInternalTopic, type ObjectStore, SCHEMAS_TOPIC } from '@millrace/base'
import { type ClusterImage, restoreAttempt } from '@millrace/metadata'
import { POINTS_PREFIX } from '../points/keys.ts'
import { heartbeatKey } from './heartbeat.ts'
import { claimKey } from './owners.ts'

/**
 * The states of bucket ownership. Only `owned` allows writes.
 *
 * - `foreign`: the bucket has another cluster's data.
 * - `superseded`: another cluster was restored from the bucket.
 * - `missing`: the bucket lacks the claim that the metadata names.
 * - `outdated`: the metadata is older than the bucket.
 */
export const OWNERSHIP_STATES = [
  'unconfirmed',
  'owned',
  'restoring',
  'foreign',
  'superseded',
  'missing',
  'outdated',
] as const
export type OwnershipState = (typeof OWNERSHIP_STATES)[number]

/** Whether a foreign bucket is to be expected: every restore begins with a cluster that has no topics of its own. */
export function mayAwaitRestore(image: Pick<ClusterImage, 'topics' | 'table'>): boolean {
  for (const { name } of image.topics.values())
    if (!isInternalTopic(name) && name !== SCHEMAS_TOPIC) return restoreAttempt(image) !== null
  return true
}

interface Details {
  readonly store: Pick<ObjectStore, 'url'>
  readonly image: Pick<ClusterImage, 'tierOwner' | 'tierClaim'>
  readonly failure: IoError | null
  readonly missingCounter: number
}

/** Explains why a state allows no writes, and what to do. */
export function ownershipProblem(
  state: OwnershipState,
  { store, image, failure, missingCounter }: Details,
): string | null {
  const restore = `"millrace restore ${store.url}"`
  const claim = claimKey({ counter: missingCounter, token: image.tierOwner ?? '' }, image.tierClaim ?? '')
  return {
    owned: null,
    unconfirmed: failure && `This broker cannot confirm that its cluster owns ${store.url}: ${failure.message}`,
    restoring: `This cluster is being restored and serves no applications. If the restore was interrupted, run ${restore} again.`,
    foreign: `${store.url} has the data of another cluster, so this cluster writes nothing there. Run ${restore} to continue that cluster, or set remote.log.storage.url to this cluster's own prefix.`,
    superseded: `Another cluster has taken over ${store.url}, so this cluster no longer writes there. Move its clients to the restored cluster and stop it.`,
    missing: `${store.url} on this broker is not the store that the cluster has claimed, so this broker writes nothing there. Make remote.log.storage.url name the same store on all brokers: check its endpoint, or that the directory is shared. Only if all brokers report this and the store is the right one, create the empty object ${claim} there.`,
    outdated: `The metadata of this cluster is older than ${store.url}, as after its controllers were restored from a backup, so it changes nothing there. Stop it, and run ${restore} in an empty cluster. To keep this cluster and give up the newer data instead, make sure that the original cluster is stopped, move the folder ${POINTS_PREFIX} away, and only then remove the object ${heartbeatKey(image.tierOwner ?? '')}.`,
  }[state]
}
