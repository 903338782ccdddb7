import { ErrorCode } from '@millrace/base'
import { decode, encodeToBytes } from '@millrace/codec'
import type { TopicImage } from '@millrace/metadata'
import { type DeleteGroupsRequest, type DeleteGroupsResponse, DeleteTopicsApi, retryTopic } from '@millrace/protocol'
import { Operation } from '@millrace/security'
import { type AccessRule, splitByAccess } from '../access/access.ts'
import type { Exchange } from '../connections/exchange.ts'
import { collectResults, type CoordinatorRequest } from '../groups/coordinator-requests.ts'
import type { HandlerDeps } from '../handler-deps.ts'

type GroupResponse = DeleteGroupsResponse['results'][number]

/** The first version of DeleteTopics that names a topic by its ID. */
const DELETE_BY_ID = 6
const TIMEOUT_MS = 30_000

/**
 * Deletes groups that have no members, with their offsets and their retry topics. A new group of the same name would
 * otherwise repeat every old retry. Each group has its own error.
 */
export function deleteGroups(
  exchange: Exchange<DeleteGroupsResponse>,
  { groupsNames }: DeleteGroupsRequest,
  deps: HandlerDeps,
): void {
  const requests = [...new Set(groupsNames)].map(deleteGroup)
  const done = (groups: readonly GroupResponse[]): void => {
    const results = [...groups]
    let pending = 1
    const countDown = (): void => {
      if (--pending === 0) exchange.connection.guard(() => exchange.respond({ throttleTimeMs: 0, results }))
    }
    for (const [at, { groupId, errorCode }] of groups.entries()) {
      const topic = errorCode === ErrorCode.NONE ? deps.broker.image.topicByName(retryTopic(groupId)) : null
      if (topic === null) continue
      pending++
      deleteTopic(topic, deps, (error) => {
        const { id, name } = topic
        if (error === ErrorCode.NONE) deps.changes?.report(exchange, [{ type: 'topic', name, id, action: 'delete' }])
        else if (error !== ErrorCode.UNKNOWN_TOPIC_ID) results[at] = { groupId, errorCode: error }
        countDown()
      })
    }
    countDown()
  }
  collectResults(exchange, { requests, done, areChanges: true }, deps)
}

function deleteGroup(groupId: string): CoordinatorRequest<{ error: ErrorCode }, GroupResponse> {
  return {
    groupId,
    request: (reply) => ({ kind: 'deleteGroup', groupId, reply }),
    toResponse: ({ error }) => ({ groupId, errorCode: error }),
    failed: (errorCode) => ({ groupId, errorCode }),
  }
}

function deleteTopic(topic: TopicImage, deps: HandlerDeps, done: (error: ErrorCode) => void): void {
  const restores = deps.restores()
  if (restores?.needsFinalPoint(topic.name) === true)
    return restores.deleteTopic(topic, { graceMs: 0 }, ({ errorCode }) => done(errorCode))
  const { key: apiKey, request, response } = DeleteTopicsApi
  const topics = [{ name: null, topicId: topic.id }]
  const body = encodeToBytes(request, DELETE_BY_ID, { topics, topicNames: [], timeoutMs: TIMEOUT_MS })
  const forwarded = { apiKey, apiVersion: DELETE_BY_ID, clientId: 'delete-groups', body, timeoutMs: TIMEOUT_MS }
  deps.broker.controller.forward(forwarded, (error, bytes) =>
    done(bytes === null ? error : (decode(response, DELETE_BY_ID, bytes).responses[0]?.errorCode as ErrorCode)),
  )
}

/** A group that has a retry topic is deleted only by a caller who may delete that topic too. */
export const deleteGroupsAccess: AccessRule<DeleteGroupsRequest, DeleteGroupsResponse> = (call) => {
  const { request, permissions, deps } = call
  const mayDeleteGroup = (id: string): boolean => permissions.mayGroup(Operation.DELETE, id)
  const mayDeleteTopic = (name: string): boolean =>
    deps.broker.image.topicByName(name) === null || permissions.mayTopic(Operation.DELETE, name)
  const errors = new Map(
    [...new Set(request.groupsNames)].map((id): [string, ErrorCode] => {
      if (!mayDeleteGroup(id)) return [id, ErrorCode.GROUP_AUTHORIZATION_FAILED]
      return [id, mayDeleteTopic(retryTopic(id)) ? ErrorCode.NONE : ErrorCode.TOPIC_AUTHORIZATION_FAILED]
    }),
  )
  const groups = splitByAccess([...errors.keys()], (id) => errors.get(id) === ErrorCode.NONE)
  if (groups === null) return null
  const denied = groups.denied.map((groupId) => ({ groupId, errorCode: errors.get(groupId) as ErrorCode }))
  return {
    request: { ...request, groupsNames: groups.allowed },
    complete: (response) => ({ ...response, results: [...response.results, ...denied] }),
  }
}
