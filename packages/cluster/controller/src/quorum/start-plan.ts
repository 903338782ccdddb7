import { MillraceError, type RaftStoreState, type Uuid, type VoterId } from '@millrace/base'
import { sameVoter } from '@millrace/raft'
import { FIRST_STORE, type Formation, type Identity, type IdentityResult } from './identity.ts'
import { acceptDamageHint } from './lost-logs.ts'

/** What a starting node finds on its disk. */
export interface StartFacts {
  readonly nodeId: number
  /** The directory ID from `meta.properties`. */
  readonly directoryId: Uuid
  /** The cluster ID from `meta.properties`, or null if the node has never joined a cluster. */
  readonly clusterId: Uuid | null
  /** Whether this node knows of no other voter, in which case it has the only copy of the log. */
  readonly alone: boolean
  /** The path of the Raft log, for use in error messages. */
  readonly storePath: string
  readonly identity: IdentityResult
  readonly store: RaftStoreState
  /** The cluster ID and initial voters, read from the log's first entry. */
  readonly formation: Formation | null
  /** The cluster id and the index of the newest readable snapshot. */
  readonly snapshot: { readonly clusterId: Uuid; readonly index: number } | null
}

export type StartPlan =
  /**
   * The node is empty and has never voted: it waits until a cluster is created, or until it is connected to an existing
   * one.
   */
  | { readonly kind: 'wait' }
  | { readonly kind: 'run'; readonly identity: Identity; readonly write: boolean }
  /**
   * The log has lost data, so the node must never vote under its current identity again. It rejoins with a new
   * directory ID, starting from its newest readable snapshot.
   */
  | {
      readonly kind: 'rejoin'
      readonly clusterId: Uuid
      readonly formation: Formation | null
      readonly reason: string
    }
  | { readonly kind: 'refuse'; readonly error: MillraceError }

/**
 * Decides which identity a node starts with.
 *
 * An identity (node ID and directory ID) must never forget its terms, votes or acknowledged entries. A new node first
 * writes to the Raft log, then writes the identity file, and only then sends messages. This order lets us tell three
 * cases apart when there is no usable log.
 *
 * If the log is empty and there is no identity file, the node has acknowledged nothing. It may create a cluster. It may
 * also vote in an existing cluster that lists it as an initial voter, however late it joins. The cluster may need this
 * vote, because a crash during its creation can leave some initial voters with nothing stored.
 *
 * If the log is empty but there is an identity file, or a cluster ID in `meta.properties`, the node has lost data. Its
 * identity must never vote again, so the node joins as a learner with a new directory ID. The leader then removes the
 * old identity from the voters and adds the new one. No committed entry is lost, because the removal needs a majority
 * that does not include the old identity.
 *
 * A damaged log or an unreadable snapshot also counts as lost data. The old identity cannot safely vote even in later
 * terms: the lost entries may have been committed with its acknowledgement, and its vote could elect a leader that
 * lacks them.
 */
export function planStart(facts: StartFacts): StartPlan {
  const { identity, store } = facts
  if (identity.kind === 'future')
    return refuse(
      `quorum-identity.json has version ${identity.version}, which this release cannot read`,
      'STORE_DAMAGED',
    )
  const known = identity.kind === 'read' ? identity.identity : null
  const foreign = foreignCluster(facts, known)
  if (foreign !== null) return refuse(foreign, 'DIRECTORY_FOREIGN')
  const loss = dataLoss(facts, known)
  if (loss !== null) return rejoin(facts, known, loss)
  if (known !== null) return { kind: 'run', identity: known, write: false }
  // A learner's first write (term 0, no entries) acknowledges nothing, so such a log still counts as unused.
  const begun = store.lastIndex > 0 || store.firstIndex > 1 || (store.hardState?.term ?? 0) > 0
  if (!begun) return { kind: 'wait' }
  return adoptOwnLog(facts)
}

/** Recovers the identity from the log, after a crash between the first log write and the identity file. */
function adoptOwnLog(facts: StartFacts): StartPlan {
  const { formation, nodeId: id, directoryId } = facts
  if (formation === null) return rejoin(facts, null, 'the identity file is missing')
  const self: VoterId = { id, directoryId }
  if (!formation.voters.some((voter) => sameVoter(voter, self)))
    return rejoin(facts, null, 'the identity file is missing')
  const identity = { directoryId, clusterId: formation.clusterId, formation, store: FIRST_STORE }
  return { kind: 'run', identity, write: true }
}

function dataLoss(facts: StartFacts, known: Identity | null): string | null {
  const { identity, store, snapshot, clusterId } = facts
  if (identity.kind === 'damaged') return 'the identity file is damaged'
  const member = known !== null || clusterId !== null
  if (store.damage !== null) return member ? store.damage.reason : null
  const blank = store.hardState === null && store.lastIndex === 0 && store.firstIndex === 1
  if (blank) return member ? 'the log is missing' : null
  if (store.firstIndex - 1 > (snapshot?.index ?? 0))
    return 'the entries between the newest readable snapshot and the log are missing'
  return null
}

function rejoin(facts: StartFacts, known: Identity | null, reason: string): StartPlan {
  const formation = known?.formation ?? facts.formation
  const clusterId = known?.clusterId ?? facts.clusterId ?? formation?.clusterId ?? facts.snapshot?.clusterId ?? null
  if (clusterId === null) return refuse(`the metadata log lost data, and the id of its cluster is unknown: ${reason}`)
  if (facts.alone) return refuseAlone(facts, reason)
  return { kind: 'rejoin', clusterId, formation, reason }
}

function refuseAlone({ store, storePath }: StartFacts, reason: string): StartPlan {
  const accept = store.damage === null ? '' : `. Or ${acceptDamageHint(storePath)}`
  const fix = `if the cluster has other controllers, start them first, or list them in controller.quorum.voters. Otherwise restore the metadata directory from a backup${accept}`
  const message = `the only controller lost data of the metadata log: ${reason}`
  return { kind: 'refuse', error: new MillraceError('STORE_DAMAGED', message, { fix }) }
}

function foreignCluster(facts: StartFacts, known: Identity | null): string | null {
  const ids = [facts.clusterId, known?.clusterId, facts.formation?.clusterId, facts.snapshot?.clusterId]
  const distinct = new Set(ids.filter((id) => id !== null && id !== undefined))
  return distinct.size > 1 ? `the metadata directory has files of several clusters: ${[...distinct].join(', ')}` : null
}

function refuse(message: string, code: 'STORE_DAMAGED' | 'DIRECTORY_FOREIGN' = 'STORE_DAMAGED'): StartPlan {
  const fix =
    code === 'DIRECTORY_FOREIGN'
      ? 'use a separate metadata directory for every node, or empty this one to join the cluster again'
      : 'restore the metadata directory from a backup, or start the release that wrote it'
  return { kind: 'refuse', error: new MillraceError(code, message, { fix }) }
}
