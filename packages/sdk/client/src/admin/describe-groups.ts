import { ErrorCode, isRetriable } from '@millrace/base'
import { ConsumerGroupDescribeApi, DescribeGroupsApi, ShareGroupDescribeApi } from '@millrace/protocol'
import { type ErrorFields, checkResponse } from '../cluster/check-response.ts'
import type { Connection } from '../cluster/connection.ts'
import type { Coordinator, Coordinators, Query } from '../cluster/coordinators.ts'
import { KafkaError } from '../errors.ts'
import type { AdminCall } from './calls.ts'
import {
  type DescribeGroupsOptions,
  fromClassicGroup,
  fromConsumerGroup,
  fromShareGroup,
  type GroupDescription,
} from './group-descriptions.ts'
import { type Outcome, captureOutcome } from './outcomes.ts'

/** Describes each group, in input order. A group that does not exist is described as `Dead`. */
export function describeGroups(
  call: AdminCall,
  coordinators: Coordinators,
  groupIds: readonly string[],
  options: DescribeGroupsOptions = {},
): Promise<readonly Outcome<GroupDescription>[]> {
  const query: Query<Outcome<GroupDescription>> = (...requested) => describeAll(...requested, options)
  return queryCoordinators(call, coordinators, { what: 'description of groups', groupIds, query })
}

interface GroupsQuery<T> {
  readonly what: string
  readonly groupIds: readonly string[]
  readonly query: Query<Outcome<T>>
}

/**
 * Queries each group's coordinator, and returns the outcomes in input order. A failed group does not affect the others.
 */
export async function queryCoordinators<T>(
  { retryPolicy }: AdminCall,
  coordinators: Coordinators,
  { what, groupIds, query }: GroupsQuery<T>,
): Promise<readonly Outcome<T>[]> {
  const responses = new Map<string, Outcome<T>>()
  // Responses are limited in size, so a coordinator may answer only some of the groups. Save those outcomes before
  // throwing, so that the retry queries only the remaining groups.
  const send: Query<Outcome<T>> = async (connection, ids, coordinator) => {
    const found = await query(connection, ids, coordinator)
    const temporary = [...found.values()].find(isRetriable)
    if (temporary === undefined) return found
    for (const [groupId, outcome] of found) if (!isRetriable(outcome)) responses.set(groupId, outcome)
    throw temporary
  }
  const findFailure = (ids: readonly string[], timeoutMs: number): Promise<Error | null> =>
    coordinators.queryAll(what, ids, send, { retryPolicy: { ...retryPolicy, timeoutMs }, responses }).then(
      () => null,
      (error: Error) => (retryPolicy.signal.aborted ? Promise.reject(error) : error),
    )
  const failure = await findFailure(groupIds, retryPolicy.timeoutMs)
  const open = new Set(groupIds.filter((groupId) => !responses.has(groupId)))
  // One group's failed coordinator lookup blocks the whole query, so retry each remaining group separately.
  if (failure instanceof KafkaError && open.size > 1)
    await Promise.all(
      [...open].map(async (groupId) => {
        const own = await findFailure([groupId], failure.retriable ? 0 : retryPolicy.timeoutMs)
        if (own !== null) responses.set(groupId, own)
      }),
    )
  return groupIds.map((groupId) => responses.get(groupId) ?? (failure as Error))
}

/**
 * Describes groups of any type. Each group type has its own describe API, so the APIs are tried in turn: first for
 * KIP-848 groups, then for classic groups, then for share groups.
 */
async function describeAll(
  connection: Connection,
  groupIds: readonly string[],
  coordinator: Coordinator,
  options: DescribeGroupsOptions,
): Promise<ReadonlyMap<string, Outcome<GroupDescription>>> {
  const found = new Map<string, Outcome<GroupDescription>>()
  if (connection.supports(ConsumerGroupDescribeApi)) {
    const { groups } = await connection.send(ConsumerGroupDescribeApi, {
      groupIds: [...groupIds],
      includeAuthorizedOperations: false,
    })
    for (const group of groups) {
      if (OF_ANOTHER_TYPE.has(group.errorCode)) continue
      found.set(
        group.groupId,
        toOutcome(group, group.groupId, (described) => fromConsumerGroup(described, coordinator, options)),
      )
    }
  }
  const others = groupIds.filter((groupId) => !found.has(groupId))
  if (others.length === 0) return found
  const { groups } = await connection.send(DescribeGroupsApi, { groups: others, includeAuthorizedOperations: false })
  const byId = new Map(groups.map((described) => [described.groupId, described]))
  for (const groupId of others) {
    const group = byId.get(groupId)
    const response = group?.errorCode === ErrorCode.GROUP_ID_NOT_FOUND ? { ...group, errorCode: ErrorCode.NONE } : group
    found.set(
      groupId,
      toOutcome(response, groupId, (described) => fromClassicGroup(described, coordinator, options)),
    )
  }
  const unknown = others.filter((groupId) => isDead(found.get(groupId)))
  return new Map([...found, ...(await describeShareGroups(connection, unknown, coordinator, options))])
}

/** Describes share groups. Groups of other types are omitted from the result. */
export async function describeShareGroups(
  connection: Connection,
  groupIds: readonly string[],
  coordinator: Coordinator,
  options: DescribeGroupsOptions = {},
): Promise<ReadonlyMap<string, Outcome<GroupDescription>>> {
  if (groupIds.length === 0 || !connection.supports(ShareGroupDescribeApi)) return new Map()
  const { groups } = await connection.send(ShareGroupDescribeApi, { groupIds, includeAuthorizedOperations: false })
  return new Map(
    groups
      .filter(({ errorCode }) => !OF_ANOTHER_TYPE.has(errorCode))
      .map((group) => [
        group.groupId,
        toOutcome(group, group.groupId, (described) => fromShareGroup(described, coordinator, options)),
      ]),
  )
}

function isDead(group: Outcome<GroupDescription> | undefined): boolean {
  return !(group instanceof Error) && group?.state === 'Dead'
}

const OF_ANOTHER_TYPE: ReadonlySet<number> = new Set([ErrorCode.GROUP_ID_NOT_FOUND, ErrorCode.UNSUPPORTED_VERSION])

function toOutcome<G extends ErrorFields>(
  group: G | undefined,
  groupId: string,
  convert: (group: G) => GroupDescription,
): Outcome<GroupDescription> {
  return captureOutcome(() => {
    checkResponse(group, `group ${groupId}`)
    return convert(group as G)
  })
}

/**
 * Fetches the group states, which ListGroups omits before version 4. A group that cannot be described gets an empty
 * state.
 */
export async function missingStates(
  connection: Connection,
  listed: readonly { readonly groupId: string; readonly groupState: string }[],
): Promise<ReadonlyMap<string, string>> {
  const groups = listed.filter(({ groupState }) => groupState === '').map(({ groupId }) => groupId)
  if (groups.length === 0) return new Map()
  const response = await connection.send(DescribeGroupsApi, { groups, includeAuthorizedOperations: false })
  return new Map(response.groups.map(({ groupId, groupState }) => [groupId, groupState]))
}
