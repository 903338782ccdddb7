import { ErrorCode, canonicalAddress } from '@millrace/base'
import type {
  AlterClientQuotasRequest,
  AlterClientQuotasResponse,
  AlterUserScramCredentialsRequest,
  AlterUserScramCredentialsResponse,
  CreateAclsRequest,
  CreateAclsResponse,
  DeleteAclsRequest,
  DeleteAclsResponse,
} from '@millrace/protocol'
import {
  type Acl,
  decodeAclFilter,
  decodeAcl,
  type Acls,
  matchesFilter,
  Operation,
  toQuotaEntity,
  type QuotaEntityPart,
  quotaKey,
  ResourceType,
  type ScramCredential,
} from '@millrace/security'
import { filterSuccessful } from './topic-changes.ts'
import { classifyChange, type Change, type Describe, diffSettings } from './types.ts'

export const createAclsChanges: Describe<CreateAclsRequest, CreateAclsResponse> = ({ creations }, { image }) => {
  const existed = creations.map((creation) => hasAcl(image.acls, creation))
  return ({ results }) =>
    creations.flatMap((creation, at) =>
      results[at]?.errorCode === ErrorCode.NONE && existed[at] === false && hasAcl(image.acls, creation)
        ? [aclChange(decodeAcl(creation), 'create')]
        : [],
    )
}

export const deleteAclsChanges: Describe<DeleteAclsRequest, DeleteAclsResponse> = ({ filters }, { image }) => {
  const before = [...image.acls]
  return ({ filterResults }) => {
    const results = filterSuccessful(filterResults)
    const named = results.flatMap(({ matchingAcls }) =>
      filterSuccessful(matchingAcls).map((match) => decodeAcl({ ...match, resourcePatternType: match.patternType })),
    )
    // A successful result lists no ACLs if the controller's response was lost. In that case, find the deleted ACLs by
    // comparing the metadata before and after.
    const isNamed = named.length > 0 || results.length === 0
    return (isNamed ? named : deletedBy(filters, before, image.acls)).map((acl) => aclChange(acl, 'delete'))
  }
}

function deletedBy(filters: DeleteAclsRequest['filters'], before: readonly Acl[], now: Acls): readonly Acl[] {
  const wanted = filters.map((encoded) => decodeAclFilter(encoded))
  return before.filter((acl) => !now.has(acl) && wanted.some((filter) => matchesFilter(acl, filter)))
}

/** Whether the ACL exists. Returns false for an ACL with unknown codes, which the controller rejects. */
function hasAcl(acls: { has(acl: Acl): boolean }, numbered: Parameters<typeof decodeAcl>[0]): boolean {
  try {
    return acls.has(decodeAcl(numbered))
  } catch {
    return false
  }
}

function aclChange(acl: Acl, action: 'create' | 'delete'): Change {
  const { resourceType, resourceName, pattern, principal, host, operation, permission } = acl
  const entry = new Map([
    ['permission', permission],
    ['principal', principal],
    ['host', host],
    ['operation', enumName(Operation, operation)],
    ['pattern', pattern],
  ])
  const settings = action === 'create' ? diffSettings(undefined, entry) : diffSettings(entry)
  return { type: 'acl', name: `${enumName(ResourceType, resourceType)}:${resourceName}`, action, settings }
}

function enumName(numbers: Readonly<Record<string, number>>, number: number): string {
  const [word = String(number)] = Object.entries(numbers).find(([, value]) => value === number) ?? []
  return word.toLowerCase()
}

export const quotaChanges: Describe<AlterClientQuotasRequest, AlterClientQuotasResponse> = ({ entries }, { image }) => {
  const readLimits = (entity: readonly QuotaEntityPart[]): ReadonlyMap<string, string> => {
    const given = toQuotaEntity(entity)
    // The controller stores new IP addresses in canonical form, so look up that form too.
    const plain = typeof given.ip === 'string' ? { ip: canonicalAddress(given.ip) } : given
    const limits = (image.quotas.get(quotaKey(given)) ?? image.quotas.get(quotaKey(plain)))?.limits ?? []
    return new Map(Array.from(limits, ([name, value]) => [name, String(value)]))
  }
  const before = entries.map(({ entity }) => ({ entity, limits: readLimits(entity) }))
  return ({ entries: results }) =>
    before.flatMap(({ entity, limits }, at): Change[] => {
      if (results[at]?.errorCode !== ErrorCode.NONE) return []
      const after = readLimits(entity)
      const settings = diffSettings(limits, after)
      const name = entity.map((part) => `${part.entityType}=${part.entityName ?? '<default>'}`).join(',')
      return settings.length === 0 ? [] : [{ type: 'quota', name, action: classifyChange(limits, after), settings }]
    })
}

type Credentials = ReadonlyMap<string, ScramCredential>

/** Reports changed SCRAM credentials by mechanism, never including passwords. */
export const userChanges: Describe<AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse> = (
  { deletions, upsertions },
  { image },
) => {
  const readCredentials = (user: string): Credentials => new Map(image.scramUsers.get(user))
  const before = new Map([...deletions, ...upsertions].map(({ name }) => [name, readCredentials(name)]))
  return ({ results }) =>
    filterSuccessful(results).flatMap(({ user: name }): Change[] => {
      const [old, present] = [before.get(name) ?? new Map(), readCredentials(name)] as const
      const mechanisms = [...new Set([...old.keys(), ...present.keys()])] as string[]
      const settings = mechanisms
        .filter((mechanism) => !isSame(old.get(mechanism), present.get(mechanism)))
        .map((mechanism) => ({ name: mechanism, from: null, to: null, isHidden: true as const }))
      if (settings.length === 0) return []
      const action = old.size === 0 ? 'create' : present.size === 0 ? 'delete' : 'alter'
      return [{ type: 'user', name, action, settings }]
    })
}

/**
 * Whether two SCRAM credentials have the same salt and stored key. A retried request sends the same salt again, so the
 * retry is not reported as a second change.
 */
function isSame(one: ScramCredential | undefined, other: ScramCredential | undefined): boolean {
  if (one === undefined || other === undefined) return one === other
  return Buffer.compare(one.salt, other.salt) === 0 && Buffer.compare(one.storedKey, other.storedKey) === 0
}
