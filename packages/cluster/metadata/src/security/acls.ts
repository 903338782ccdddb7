import { ErrorCode } from '@millrace/base'
import { type Acl, CLUSTER_NAME, matchesFilter, ResourceType } from '@millrace/security'
import type { MachineContext } from '../context.ts'
import { succeeded } from '../outcome.ts'
import type { MetadataRecord } from '../records/records.ts'
import type { Decision, Outcome, RequestOf, ResponseOf } from '../requests.ts'
import { aclRecord } from './security-state.ts'

/** The maximum length of a principal, host or resource name. */
const MAX_LENGTH = 10_000

export function createAcls(
  { state }: MachineContext,
  { acls }: RequestOf<'createAcls'>,
): Decision<ResponseOf<'createAcls'>> {
  const records: MetadataRecord[] = []
  const response = acls.map((acl): Outcome => {
    const problem = aclProblem(acl)
    if (problem !== null) return { error: ErrorCode.INVALID_REQUEST, message: problem }
    if (!state.acls.has(acl)) records.push(aclRecord(acl))
    return succeeded
  })
  return { records, response }
}

function aclProblem({ resourceType, resourceName, principal, host }: Acl): string | null {
  if (resourceName === '') return 'the name of the resource is empty'
  if (resourceType === ResourceType.CLUSTER && resourceName !== CLUSTER_NAME)
    return `the only resource of the type cluster is ${CLUSTER_NAME}`
  if (!/^[^:]+:./s.test(principal))
    return `${JSON.stringify(principal.slice(0, 100))} is not a principal; it must have the form User:NAME`
  if (host === '') return 'the host is empty; use * for all hosts'
  return [resourceName, principal, host].some((text) => text.length > MAX_LENGTH)
    ? `a name in the ACL is longer than ${MAX_LENGTH} characters`
    : null
}

export function deleteAcls(
  { state }: MachineContext,
  { filters }: RequestOf<'deleteAcls'>,
): Decision<ResponseOf<'deleteAcls'>> {
  const removed = new Set<Acl>()
  const response = filters.map((filter) => {
    const { resourceType, resourceName } = filter
    const ofResource = resourceType !== null && resourceName !== null
    const candidates = ofResource ? state.acls.matching(resourceType, resourceName) : [...state.acls]
    const matching = candidates.filter((acl) => matchesFilter(acl, filter))
    for (const acl of matching) removed.add(acl)
    return matching
  })
  return { records: Array.from(removed, (acl) => aclRecord(acl, true)), response }
}
