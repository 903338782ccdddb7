// Request builders. A test sets the fields that matter to it, and the rest default to a simple client of group `g`.
import { subscription } from './consumer-bytes.ts'
import type {
  ConsumerHeartbeat,
  GroupRequest,
  Heartbeat,
  JoinGroup,
  LeaveGroup,
  OffsetCommit,
  SyncGroup,
} from './shapes.ts'

export const SESSION_MS = 10_000
export const REBALANCE_MS = 30_000

export type Said<T> = Partial<Omit<T, 'kind' | 'reply'>>
type Asking<T extends GroupRequest> = (reply: T['reply']) => T

export function joinGroup({
  topics = ['t'],
  ...said
}: Said<JoinGroup> & { readonly topics?: readonly string[] }): Asking<JoinGroup> {
  return (reply) => ({
    kind: 'joinGroup',
    groupId: 'g',
    memberId: '',
    groupInstanceId: null,
    sessionTimeoutMs: SESSION_MS,
    rebalanceTimeoutMs: REBALANCE_MS,
    protocolType: 'consumer',
    protocols: [{ name: 'range', metadata: subscription(topics) }],
    reason: null,
    requireKnownMemberId: true,
    supportsSkippingAssignment: true,
    clientId: 'client',
    clientHost: '/10.0.0.1',
    ...said,
    reply,
  })
}

/** The identity fields of a client that is not a member. */
const NOBODY = { groupId: 'g', memberId: '', groupInstanceId: null, generation: -1 }

export function syncGroup(said: Said<SyncGroup>): Asking<SyncGroup> {
  const defaults = { ...NOBODY, protocolType: null, protocolName: null, assignments: [] }
  return (reply) => ({ kind: 'syncGroup', ...defaults, ...said, reply })
}

export function heartbeat(said: Said<Heartbeat>): Asking<Heartbeat> {
  return (reply) => ({ kind: 'heartbeat', ...NOBODY, ...said, reply })
}

export function leaveGroup(
  groupId: string,
  ...members: readonly Partial<LeaveGroup['members'][number]>[]
): Asking<LeaveGroup> {
  const all = members.map((member) => ({ memberId: '', groupInstanceId: null, reason: null, ...member }))
  return (reply) => ({ kind: 'leaveGroup', groupId, members: all, reply })
}

export function offsetCommit(said: Said<OffsetCommit>): Asking<OffsetCommit> {
  const defaults = { ...NOBODY, knowsMemberEpochs: true, retentionMs: -1, topics: [] }
  return (reply) => ({ kind: 'offsetCommit', ...defaults, ...said, reply })
}

/** Builds a consumer-protocol heartbeat. Omitted fields are sent as unchanged. */
export function consumerHeartbeat(said: Said<ConsumerHeartbeat>): Asking<ConsumerHeartbeat> {
  return (reply) => ({
    kind: 'consumerHeartbeat',
    groupId: 'g',
    memberId: 'a',
    memberEpoch: 0,
    instanceId: null,
    rackId: null,
    rebalanceTimeoutMs: -1,
    topicNames: null,
    topicRegex: null,
    serverAssignor: null,
    owned: null,
    clientId: 'client',
    clientHost: '/127.0.0.1',
    ...said,
    reply,
  })
}
