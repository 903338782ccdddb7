import { ErrorCode } from '@millrace/base'
import type { Outcome } from '@millrace/metadata'
import type { CreateAclsRequest, CreateAclsResponse, DeleteAclsRequest, DeleteAclsResponse } from '@millrace/protocol'
import {
  type Acl,
  decodeAclFilter,
  decodeAcl,
  PATTERN_CODES,
  PERMISSION_CODES,
  UnknownCodeError,
} from '@millrace/security'
import type { AdminHandler } from './handler.ts'

type FilterResult = DeleteAclsResponse['filterResults'][number]

/** Creates ACLs. Each entry succeeds or fails independently. */
export const createAcls: AdminHandler<CreateAclsRequest, CreateAclsResponse> = (deps, { creations }, reply) => {
  const parsed = creations.map((creation) => tryParse(() => decodeAcl(creation)))
  deps.proposals.submit({ kind: 'createAcls', acls: parsed.filter(isParsed) }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    let at = 0
    const results = parsed.map((acl) => toResult(isParsed(acl) ? (outcomes[at++] as Outcome) : acl))
    reply({ throttleTimeMs: 0, results }, index)
  })
}

function toResult({ error, message }: Outcome): CreateAclsResponse['results'][number] {
  return { errorCode: error, errorMessage: message }
}

/** Deletes the ACLs that match a filter. */
export const deleteAcls: AdminHandler<DeleteAclsRequest, DeleteAclsResponse> = (deps, { filters }, reply) => {
  const parsed = filters.map((filter) => tryParse(() => decodeAclFilter(filter)))
  deps.proposals.submit({ kind: 'deleteAcls', filters: parsed.filter(isParsed) }, (removed, index) => {
    if (removed === null) return reply(null, index)
    let at = 0
    const filterResults = parsed.map((filter): FilterResult => {
      if (!isParsed(filter)) return { errorCode: filter.error, errorMessage: filter.message, matchingAcls: [] }
      return { errorCode: ErrorCode.NONE, errorMessage: null, matchingAcls: (removed[at++] ?? []).map(matchingAcl) }
    })
    reply({ throttleTimeMs: 0, filterResults }, index)
  })
}

function tryParse<T extends object>(parse: () => T): T | Outcome {
  try {
    return parse()
  } catch (error) {
    if (error instanceof UnknownCodeError) return { error: ErrorCode.INVALID_REQUEST, message: error.message }
    throw error
  }
}

function isParsed<T extends object>(parsed: T | Outcome): parsed is T {
  return !('error' in parsed)
}

function matchingAcl({ pattern, permission, ...acl }: Acl): FilterResult['matchingAcls'][number] {
  const outcome = { errorCode: ErrorCode.NONE, errorMessage: null }
  return { ...outcome, ...acl, patternType: PATTERN_CODES[pattern], permissionType: PERMISSION_CODES[permission] }
}
