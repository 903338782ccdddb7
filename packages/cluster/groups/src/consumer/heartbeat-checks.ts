import { ErrorCode } from '@millrace/base'
import { MAX_ID_LENGTH } from '../id-length.ts'
import type { GroupsConfig } from '../config.ts'
import type { ConsumerHeartbeat } from '../requests.ts'

export const LEAVE = -1
/** The member epoch that a static member sends when it leaves and intends to return. */
export const LEAVE_TEMPORARILY = -2

/** An error code, and a message for the log of the client. */
export interface Rejection {
  readonly error: ErrorCode
  readonly message: string
}

export function rejection(error: ErrorCode, message: string): Rejection {
  return { error, message }
}

/**
 * Rejects the heartbeat of a member whose group was deleted or downgraded while the member was paused. The error is
 * UNKNOWN_MEMBER_ID, which makes the client rejoin. Kafka returns GROUP_ID_NOT_FOUND here, which is fatal to the Java
 * consumer.
 */
export function notMember({ memberId }: Pick<ConsumerHeartbeat, 'memberId'>, reason: string): Rejection {
  return rejection(ErrorCode.UNKNOWN_MEMBER_ID, `member ${memberId} is not in the group: ${reason}`)
}

/** Checks the fields of a heartbeat, independent of the group's state. Returns null when they are valid. */
export function validateHeartbeat(request: ConsumerHeartbeat, config: GroupsConfig): Rejection | null {
  const problem = invalidFields(request) ?? (request.memberEpoch === 0 ? missingField(request) : null)
  if (problem !== null) return rejection(ErrorCode.INVALID_REQUEST, problem)
  const { serverAssignor } = request
  const known: readonly string[] = config.consumer.assignors
  if (serverAssignor === null || known.includes(serverAssignor)) return null
  return rejection(
    ErrorCode.UNSUPPORTED_ASSIGNOR,
    `unknown assignor ${JSON.stringify(serverAssignor)}; available: ${known.join(', ')}`,
  )
}

/** The maximum total length of a subscription's topic names, in characters. They must fit into one record. */
const MAX_NAMES = 250_000

function invalidFields(request: ConsumerHeartbeat): string | null {
  return tooLongField(request, 'Subscribe with a regular expression instead') ?? invalidField(request)
}

type StoredFields = Pick<ConsumerHeartbeat, 'groupId' | 'memberId' | 'instanceId' | 'rackId' | 'topicNames'>

/**
 * Checks that the fields of a heartbeat fit into records. `advice` is appended to the error message if the subscription
 * is too long.
 */
export function tooLongField(
  { groupId, memberId, instanceId, rackId, topicNames }: StoredFields,
  advice: string,
): string | null {
  const ids = {
    'the group id': groupId,
    'the member id': memberId,
    'the instance id': instanceId,
    'the rack id': rackId,
  }
  for (const [what, text] of Object.entries(ids)) {
    if (text !== null && text.length > MAX_ID_LENGTH)
      return `${what} has ${text.length} characters; at most ${MAX_ID_LENGTH} are allowed`
  }
  const characters = (topicNames ?? []).reduce((sum, name) => sum + name.length + 1, 0)
  if (characters <= MAX_NAMES) return null
  return `the topic names have ${characters} characters; at most ${MAX_NAMES} are allowed. ${advice}`
}

function invalidField(request: ConsumerHeartbeat): string | null {
  if (request.groupId === '') return 'the group id must not be empty'
  if (request.instanceId === '') return 'the instance id must not be empty'
  if (request.rackId === '') return 'the rack id must not be empty'
  if (request.memberEpoch < LEAVE_TEMPORARILY) return `${request.memberEpoch} is not a valid member epoch`
  if (request.memberEpoch !== 0 && request.memberId === '') return 'the member id must not be empty'
  if (request.memberEpoch === LEAVE_TEMPORARILY && request.instanceId === null)
    return 'only a member with an instance id can leave temporarily'
  return null
}

/** Returns an error message if a joining member has omitted a required field, or else null. */
function missingField(request: ConsumerHeartbeat): string | null {
  if (request.rebalanceTimeoutMs < 0) return 'a joining member must send its rebalance timeout'
  if (request.owned === null || request.owned.some(({ partitions }) => partitions.length > 0))
    return 'a joining member must send an empty list of owned partitions'
  if (request.topicNames === null && request.topicRegex === null)
    return 'a joining member must send the topics that it subscribes to'
  return null
}
