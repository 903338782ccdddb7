import { ErrorCode, type VoterId, ZERO_UUID } from '@millrace/base'
import type {
  AddRaftVoterRequest,
  AddRaftVoterResponse,
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse,
} from '@millrace/protocol'
import type { ChangeOutcome } from '../quorum/types.ts'
import type { AdminHandler, AdminDeps, Reply } from './handler.ts'

type Request = Pick<AddRaftVoterRequest, 'clusterId' | 'voterId' | 'voterDirectoryId'>
type Response = AddRaftVoterResponse | RemoveRaftVoterResponse

interface Problem {
  readonly error: ErrorCode
  readonly message: string
}

/** The timeout for RemoveRaftVoter, whose request has no timeout field. */
const REMOVAL_TIMEOUT_MS = 10_000

/**
 * Promotes a running controller to voter once it has the whole metadata log. We record the address that the controller
 * itself advertises, and ignore the listeners in the request, which could be different.
 */
export const addRaftVoter: AdminHandler<AddRaftVoterRequest, AddRaftVoterResponse> = (deps, request, reply) => {
  const problem = requestProblem(deps, request) ?? listenersProblem(request) ?? directoryProblem(deps, request)
  if (problem !== null) return refuse(reply, problem)
  const { ackWhenCommitted: untilCommitted } = request
  // Use half of the request's timeout, so that the response arrives before the client gives up.
  const timeoutMs = Math.max(0, request.timeoutMs / 2)
  const voter = toVoterId(request)
  deps.quorum.changeVoters({ kind: 'add', voter, timeoutMs, untilCommitted }, (outcome) =>
    respond(deps, { voter, outcome }, reply),
  )
}

/** Removes a controller from the voters. If it is running, it continues as an observer. */
export const removeRaftVoter: AdminHandler<RemoveRaftVoterRequest, RemoveRaftVoterResponse> = (
  deps,
  request,
  reply,
) => {
  const problem = requestProblem(deps, request)
  if (problem !== null) return refuse(reply, problem)
  const voter = toVoterId(request)
  deps.quorum.changeVoters({ kind: 'remove', voter, timeoutMs: REMOVAL_TIMEOUT_MS }, (outcome) =>
    respond(deps, { voter, outcome }, reply),
  )
}

function toVoterId({ voterId: id, voterDirectoryId: directoryId }: Request): VoterId {
  return { id, directoryId }
}

function refuse(reply: Reply<Response>, { error, message }: Problem): void {
  reply({ throttleTimeMs: 0, errorCode: error, errorMessage: message }, -1)
}

function requestProblem(deps: AdminDeps, request: Request): Problem | null {
  const { quorum } = deps
  const { clusterId, voterId, voterDirectoryId } = request
  if (clusterId !== null && clusterId !== quorum.clusterId) {
    const message = `this cluster has the id ${quorum.clusterId}, not ${clusterId.slice(0, 100)}`
    return { error: ErrorCode.INCONSISTENT_CLUSTER_ID, message }
  }
  if (voterId < 0 || voterDirectoryId === ZERO_UUID) {
    const message = 'the request needs the id of a controller and of its metadata directory'
    return { error: ErrorCode.INVALID_REQUEST, message }
  }
  return null
}

function listenersProblem({ listeners }: AddRaftVoterRequest): Problem | null {
  if (listeners.length > 0) return null
  return { error: ErrorCode.INVALID_REQUEST, message: 'the request needs the listeners of the new controller' }
}

/**
 * Returns an error if the request's directory ID is not the one that the controller is running with. A controller that
 * lost its log takes a new ID, so the ID in its meta.properties can be outdated.
 */
function directoryProblem({ quorum }: AdminDeps, { voterId, voterDirectoryId }: Request): Problem | null {
  const running = quorum.status.learners.find(({ id }) => id === voterId)
  if (running === undefined || running.directoryId === voterDirectoryId) return null
  const message = `controller ${voterId} runs with the directory id ${running.directoryId}, not ${voterDirectoryId}`
  return { error: ErrorCode.INVALID_VOTER_KEY, message }
}

function respond(
  deps: AdminDeps,
  { voter, outcome }: { readonly voter: VoterId; readonly outcome: ChangeOutcome },
  reply: Reply<Response>,
): void {
  // The broker will retry the request with the next controller.
  if (outcome === 'not-leader') return reply(null, -1)
  if (outcome === 'done') return reply({ throttleTimeMs: 0, errorCode: ErrorCode.NONE, errorMessage: null }, -1)
  const voters = deps.quorum.status.voters.map(({ id, directoryId }) => `${id} (${directoryId})`).join(', ')
  refuse(reply, outcomeProblem(outcome, `controller ${voter.id} with the directory id ${voter.directoryId}`, voters))
}

function outcomeProblem(outcome: Exclude<ChangeOutcome, 'done' | 'not-leader'>, name: string, voters: string): Problem {
  switch (outcome) {
    case 'duplicate-voter':
      return { error: ErrorCode.DUPLICATE_VOTER, message: `${name} cannot be added: the voters are ${voters}` }
    case 'voter-not-found':
    case 'no-change':
      return { error: ErrorCode.VOTER_NOT_FOUND, message: `${name} is not a voter: the voters are ${voters}` }
    case 'last-voter':
      return { error: ErrorCode.VOTER_NOT_FOUND, message: `${name} is the last voter and cannot be removed` }
    default:
      return { error: ErrorCode.REQUEST_TIMED_OUT, message: `${name}: ${REASONS[outcome]}` }
  }
}

const REASONS = {
  unknown: 'the change was written, but not committed in time, and may still take effect',
  'not-caught-up': 'it does not respond, its disk has stalled, or it has not caught up with the metadata log yet',
  'quorum-would-be-lost':
    'too few of the other voters are running with a working disk. Repair or remove those first; millrace doctor names them',
  'change-in-flight': 'another change of the voters is in progress',
  transferring: 'the active controller is transferring its leadership',
  'too-much-uncommitted': 'the controllers are overloaded',
} as const
