import { setTimeout as sleep } from 'node:timers/promises'
import {
  formatAddress,
  ErrorCode,
  isHealthyVoter,
  MillraceError,
  quorumShortfall,
  spareVoters,
  type VoterHealth,
} from '@millrace/base'
import { type Admin, KafkaError, type QuorumDescription } from '@millrace/client'
import { LONG_TIMEOUT } from './cluster-view.ts'

/** The state of the controller quorum. */
export interface QuorumStatus {
  readonly activeId: number
  readonly voters: readonly number[]
  /** The voters that have not fetched from the active controller recently. */
  readonly silent: readonly number[]
  /** The other voters that cannot help to commit, because they are behind or their disk has stalled. */
  readonly behind?: readonly number[]
}

/** A voter or an observer of the metadata quorum. */
export interface QuorumMember {
  readonly id: number
  readonly role: 'leader' | 'voter' | 'observer'
  /** How many metadata log entries the member is behind, or null if unknown. */
  readonly lag: number | null
  readonly lastFetch: number
  /** The controller's address. Null for a broker, which Kafka lists as an observer without an address. */
  readonly address: string | null
  readonly directoryId: string
  /**
   * The time since the member's last fetch, by the active controller's clock. Infinity if it never fetched, or null if
   * the brokers are too old to report it.
   */
  readonly idleMs: number | null
}

/** A voter is unresponsive after this long without a fetch. Healthy voters fetch several times a second. */
const UNRESPONSIVE_MS = 3_000
const RETRY_MS = 1_000

/**
 * Reads the quorum's status, or null if there are no voters, as in Kafka with ZooKeeper. Queries twice before reporting
 * a voter as silent, because a newly elected controller may not have heard from it yet.
 */
export async function readQuorumStatus(admin: Admin): Promise<QuorumStatus | null> {
  const quorum = await describeQuorum(admin)
  const votes = quorum && toQuorumStatus(quorum)
  if (voterHealth(votes).every(({ isHealthy }) => isHealthy)) return votes
  await sleep(RETRY_MS)
  return toQuorumStatus(await admin.quorum.describe())
}

/** Describes the quorum, or returns null if the cluster has none. */
export async function describeQuorum(admin: Admin): Promise<QuorumDescription | null> {
  try {
    return await admin.quorum.describe()
  } catch (error) {
    if (error instanceof KafkaError && error.code === ErrorCode.UNSUPPORTED_VERSION) return null
    throw error
  }
}

/** The voters, then the observers. */
export function quorumMembers({ leaderId, voters, observers, nodes }: QuorumDescription): readonly QuorumMember[] {
  const { logEndOffset: end = -1, lastFetch: nowMs = -1 } = voters.find(({ id }) => id === leaderId) ?? {}
  return [...voters, ...observers].map(({ id, directoryId, logEndOffset, lastFetch }, at) => {
    const listener = nodes.find((node) => node.id === id)?.listeners[0]
    return {
      id,
      role: at >= voters.length ? 'observer' : id === leaderId ? 'leader' : 'voter',
      lag: logEndOffset < 0 || end < 0 ? null : Math.max(0, end - logEndOffset),
      lastFetch,
      address: listener === undefined ? null : formatAddress(listener),
      directoryId,
      idleMs: nowMs < 0 ? null : lastFetch < 0 ? Infinity : Math.max(0, nowMs - lastFetch),
    }
  })
}

/** Whether the member has not fetched from the active controller recently. */
export function isUnresponsive({ idleMs }: QuorumMember): boolean {
  return (idleMs ?? 0) > UNRESPONSIVE_MS
}

/** Derives the quorum's status from one DescribeQuorum response. */
export function toQuorumStatus(quorum: QuorumDescription): QuorumStatus {
  const voters = quorumMembers(quorum).filter(({ role }) => role !== 'observer')
  const ids = (members: readonly QuorumMember[]): readonly number[] => members.map(({ id }) => id)
  const silent = ids(voters.filter(isUnresponsive))
  const nowMs = quorum.voters.find(({ id }) => id === quorum.leaderId)?.lastFetch ?? -1
  const behind = quorum.voters
    .filter(({ id }) => nowMs >= 0 && !silent.includes(id))
    .filter((voter) => !isHealthyVoter({ logEnd: voter.logEndOffset, lastCaughtUpMs: voter.lastCaughtUp }, nowMs))
    .map(({ id }) => id)
  return { activeId: quorum.leaderId, voters: ids(voters), silent, behind }
}

/** Returns the voters as `canStop` takes them. */
export function voterHealth(votes: QuorumStatus | null): readonly VoterHealth[] {
  const { voters = [], silent = [], behind = [] } = votes ?? {}
  return voters.map((id) => ({ id, isHealthy: !silent.includes(id) && !behind.includes(id) }))
}

/** How many more voters may fail; negative if too few are healthy. */
export function toleratedFailures(votes: QuorumStatus): number {
  return spareVoters(voterHealth(votes))
}

/** Describes how many voter failures the quorum tolerates, such as `1 more may fail` or `none may fail`. */
export function toleranceText(votes: QuorumStatus): string {
  const spares = toleratedFailures(votes)
  return spares <= 0 ? 'none may fail' : `${spares}${votes.silent.length > 0 ? ' more' : ''} may fail`
}

/**
 * Returns whether a drained node is safe to stop, with advice for the operator. If the node is also a controller, it
 * remains a voter while stopped, so the quorum must be able to tolerate one more failure.
 */
export function stopAdvice(
  votes: QuorumStatus | null,
  id: number,
): { readonly mayStop: boolean; readonly warning: string | null } {
  if (votes?.voters.includes(id) !== true || votes.silent.includes(id)) return { mayStop: true, warning: null }
  const mayStop = quorumShortfall(voterHealth(votes), [id]) === null
  const warning = mayStop
    ? `Node ${id} is also a controller. If it will not come back, remove its vote before you stop it: millrace quorum remove-controller ${id}`
    : `Do not stop node ${id} yet: it is also a controller, and the cluster would lose its quorum.`
  return { mayStop, warning }
}

/**
 * Returns the quorum after removing a node, or null if the node is not a voter. Throws if the majority would be lost.
 */
export function quorumWithout(votes: QuorumStatus | null, id: number): QuorumStatus | null {
  if (votes?.voters.includes(id) !== true) return null
  const voters = votes.voters.filter((voter) => voter !== id)
  const silent = votes.silent.filter((voter) => voter !== id)
  if (voters.length === 0)
    throw new MillraceError('REQUEST_REFUSED', `Broker ${id} can't be removed: it is the only controller.`, {
      fix: 'Add another controller first: millrace quorum add-controller',
    })
  const rest = { ...votes, voters, silent }
  const missing = quorumShortfall(voterHealth(rest))?.missing
  if (missing === undefined) return rest
  const [problem, remedy] = missing.length > silent.length ? ['keep up', 'Repair'] : ['respond', 'Start']
  throw new MillraceError(
    'REQUEST_REFUSED',
    `Node ${id} can't be removed from the quorum: of the other voters (${voters.join(', ')}) too many do not ${problem}: ${missing.join(', ')}.`,
    { fix: `${remedy} them first, or remove them if they are gone: millrace quorum remove-controller ${missing[0]}` },
  )
}

/** RemoveRaftVoter needs a directory ID, even for a controller that has none in the metadata log. */
const ANY_DIRECTORY = 'AAAAAAAAAAAAAAAAAAAAAQ'

/**
 * Removes a controller's vote, or the vote that it is about to regain after a disk replacement. Returns false if it has
 * neither.
 */
export async function removeVote(admin: Admin, id: number): Promise<boolean> {
  const { voters = [], nodes = [] } = (await describeQuorum(admin)) ?? {}
  const voter = voters.find((member) => member.id === id)
  if (voter === undefined && !nodes.some((node) => node.id === id)) return false
  try {
    await admin.quorum.removeVoter({ id, directoryId: voter?.directoryId ?? ANY_DIRECTORY }, LONG_TIMEOUT)
    return true
  } catch (error) {
    if (voter === undefined && error instanceof KafkaError && error.code === ErrorCode.VOTER_NOT_FOUND) return false
    throw error
  }
}
