import { ErrorCode } from '@millrace/base'
import type { Outcome } from '@millrace/metadata'
import type { CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse } from '@millrace/protocol'
import { type Acl, aclFilterOf, aclOf, PATTERN_NUMBERS, PERMISSION_NUMBERS, UnknownNumber } from '@millrace/security'
import type { AdminHandler } from './admin.ts'
import { upgradeProblem } from './outdated-nodes.ts'

type FilterResult = DeleteAclsResponse['filterResults'][number]

/** Creates ACLs, each independently. */
export const createAcls: AdminHandler<CreateAclsRequest, CreateAclsResponse> = (parts, { creations }, reply) => {
  const problem = upgradeProblem(parts)
  if (problem !== null) return reply({ throttleTimeMs: 0, results: creations.map(() => resultOf(problem)) }, -1)
  const parsed = creations.map((one) => understood(() => aclOf(one)))
  parts.proposals.submit({ kind: 'createAcls', acls: parsed.filter(isUnderstood) }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    let at = 0
    const results = parsed.map((one) => resultOf(isUnderstood(one) ? (outcomes[at++] as Outcome) : one))
    reply({ throttleTimeMs: 0, results }, index)
  })
}

function resultOf({ error, message }: Outcome): CreateAclsResponse['results'][number] {
  return { errorCode: error, errorMessage: message }
}

/** Deletes the ACLs that match a filter. */
export const deleteAcls: AdminHandler<DeleteAclsRequest, DeleteAclsResponse> = (parts, { filters }, reply) => {
  const parsed = filters.map((one) => understood(() => aclFilterOf(one)))
  parts.proposals.submit({ kind: 'deleteAcls', filters: parsed.filter(isUnderstood) }, (removed, index) => {
    if (removed === null) return reply(null, index)
    let at = 0
    const filterResults = parsed.map((one): FilterResult => {
      if (!isUnderstood(one)) return { errorCode: one.error, errorMessage: one.message, matchingAcls: [] }
      return { errorCode: ErrorCode.NONE, errorMessage: null, matchingAcls: (removed[at++] ?? []).map(matchingAcl) }
    })
    reply({ throttleTimeMs: 0, filterResults }, index)
  })
}

function understood<T extends object>(parse: () => T): T | Outcome {
  try {
    return parse()
  } catch (error) {
    if (error instanceof UnknownNumber) return { error: ErrorCode.INVALID_REQUEST, message: error.message }
    throw error
  }
}

function isUnderstood<T extends object>(parsed: T | Outcome): parsed is T {
  return !('error' in parsed)
}

function matchingAcl({ pattern, permission, ...acl }: Acl): FilterResult['matchingAcls'][number] {
  const outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
  return { ...outcome, ...acl, patternType: PATTERN_NUMBERS[pattern], permissionType: PERMISSION_NUMBERS[permission] }
}
