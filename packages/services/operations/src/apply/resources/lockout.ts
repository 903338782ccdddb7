// Finds ACL changes that would prevent the current user from applying the file again. Assumes the worst if the
// principal, its address or the authorizer's settings are unknown.
import { type Acl, type Admin, isAuthorizationError } from '@millrace/client'
import type { AclSpec, ClusterFile } from '../file/cluster-file.ts'
import { aclName, CLUSTER_RESOURCE, hasPrefix } from '../file/names.ts'

export interface AuthorizerSettings {
  /** The known super users. Apache Kafka does not reveal this setting. */
  readonly superUsers: readonly string[]
  /** False if the cluster is known to deny access to resources without ACLs. */
  readonly mayAllowEveryone: boolean
}

export async function readAuthorizerSettings(admin: Admin): Promise<AuthorizerSettings> {
  try {
    const { brokers } = await admin.describeCluster()
    const settings = new Map((await admin.brokerConfigs(brokers[0]?.id ?? 0)).map(({ name, value }) => [name, value]))
    const allowEveryone = settings.get('allow.everyone.if.no.acl.found')
    return {
      superUsers: (settings.get('super.users') ?? '').split(';').map((user) => user.trim()),
      mayAllowEveryone: allowEveryone !== undefined && allowEveryone?.trim().toLowerCase() !== 'false',
    }
  } catch (error) {
    if (!isAuthorizationError(error)) throw error
    return { superUsers: [], mayAllowEveryone: true }
  }
}

interface AclChanges {
  readonly existing: ReadonlyMap<string, Acl>
  readonly created: readonly Acl[]
  readonly file: ClusterFile
  readonly principal: string | null
  readonly authorizer: AuthorizerSettings
}

type Permission = readonly [operation: Acl['operation'], type: Acl['resourceType'] | 'subject', name: string]

const IMPLIED_BY: Readonly<Record<string, readonly string[]>> = {
  describe: ['read', 'write', 'delete', 'alter'],
  'describe-configs': ['alter-configs'],
}

/** Finds the ACLs whose creation or deletion would lock the user out. Maps each ACL's name to the lost permission. */
export function findLockouts({
  existing,
  created,
  file,
  principal,
  authorizer,
}: AclChanges): ReadonlyMap<string, string> {
  const lockouts = new Map<string, string>()
  if (
    created.length + file.acls.deleted.size === 0 ||
    (principal !== null && authorizer.superUsers.includes(principal))
  )
    return lockouts
  const [findExisting, findCreated] = [indexByResource(existing.values()), indexByResource(created)]
  for (const permission of requiredPermissions(file)) {
    const [operation, type, name] = permission
    const [before, added] = [findExisting(permission), findCreated(permission)]
    const { removed = [], kept = [] } = Object.groupBy(before, (acl) =>
      file.acls.deleted.has(aclName(acl)) ? 'removed' : 'kept',
    )
    if (added.length + removed.length === 0) continue
    const isOpen = before.length === 0 && authorizer.mayAllowEveryone
    for (const user of principal === null
      ? administrators(findExisting(['alter', 'cluster', CLUSTER_RESOURCE]))
      : [principal]) {
      const allows = (acl: Acl): boolean => acl.permission === 'allow' && applies(acl, user, operation)
      const denies = (acl: Acl): boolean => acl.permission === 'deny' && applies(acl, user, operation)
      // Skip a user who has no access under the current ACLs. Such a user is either a super user or has nothing to
      // lose, and so cannot be locked out.
      if (!isOpen && (!before.some(allows) || before.some((acl) => denies(acl) && acl.host === '*'))) continue
      const isStillAllowed = [...kept, ...added].some((acl) => allows(acl) && acl.host === '*')
      const causes = [...added.filter(denies), ...(isStillAllowed ? [] : isOpen ? added : removed.filter(allows))]
      const who =
        principal === null ? 'the user that applies the file may lose' : `${principal}, who applies the file, loses`
      for (const acl of causes)
        lockouts.set(aclName(acl), `${who} ${operation} on ${type} ${name}, unless it is a super user`)
    }
  }
  return lockouts
}

/**
 * Finds the ACL deletions that would leave a resource without any ACL. With `allow.everyone.if.no.acl.found`, that
 * opens the resource to all users.
 */
export function findOpenings({ existing, created, file, authorizer }: AclChanges): readonly AclSpec[] {
  const { deleted } = file.acls
  if (!authorizer.mayAllowEveryone || deleted.size === 0) return []
  const findRemaining = indexByResource([...existing.values(), ...created].filter((acl) => !deleted.has(aclName(acl))))
  return [...deleted.values()].filter(({ acl }) => {
    const name = acl.patternType === 'prefixed' ? `${acl.resourceName}*` : acl.resourceName
    const isGone = acl.resourceType === 'topic' && file.topics.deleted.has(name)
    return existing.has(aclName(acl)) && !isGone && findRemaining(['all', acl.resourceType, name]).length === 0
  })
}

function* requiredPermissions({ topics, groups, schemas, owns }: ClusterFile): Generator<Permission> {
  for (const name of schemas.declared.keys()) yield ['describe-configs', 'subject', name]
  for (const name of [...schemas.declared.keys(), ...schemas.deleted.keys()]) yield ['describe', 'subject', name]
  for (const prefix of owns) yield ['describe', 'topic', `${prefix}*`]
  for (const name of groups.declared.keys()) yield ['describe-configs', 'group', name]
  for (const [name, { configs }] of topics.declared)
    if (configs?.size || hasPrefix(owns, name)) yield ['describe-configs', 'topic', name]
  for (const name of [...topics.declared.keys(), ...topics.deleted.keys()]) yield ['describe', 'topic', name]
  for (const operation of ['describe-configs', 'describe', 'alter'] as const)
    yield [operation, 'cluster', CLUSTER_RESOURCE]
}

/**
 * Returns the principals that may change ACLs. They serve as the candidates for the current user when that user's
 * principal is unknown.
 */
function administrators(clusterAcls: readonly Acl[]): readonly string[] {
  if (clusterAcls.length === 0) return ['User:*']
  return clusterAcls
    .filter((acl) => acl.permission === 'allow' && applies(acl, acl.principal, 'alter'))
    .map(({ principal }) => principal)
}

function applies(acl: Acl, principal: string, operation: string): boolean {
  const isImplied = acl.permission === 'allow' && IMPLIED_BY[operation]?.includes(acl.operation) === true
  return [principal, 'User:*'].includes(acl.principal) && (isImplied || ['all', operation].includes(acl.operation))
}

function indexByResource(acls: Iterable<Acl>): (permission: Permission) => readonly Acl[] {
  const all = [...acls]
  const index = Map.groupBy(all, (acl) => `${acl.resourceType} ${acl.patternType} ${acl.resourceName}`)
  const lengths = [
    ...new Set(all.filter((acl) => acl.patternType === 'prefixed').map((acl) => acl.resourceName.length)),
  ]
  const find = (type: string, name: string): readonly Acl[] =>
    ['literal *', `literal ${name}`, ...lengths.map((length) => `prefixed ${name.slice(0, length)}`)].flatMap(
      (pattern) => index.get(`${type} ${pattern}`) ?? [],
    )
  return ([, type, name]) => {
    if (type !== 'subject') return find(type, name)
    // The registry uses topic ACLs to control access to subjects. For the subject `orders-value`, it checks the ACLs of
    // the topics `orders` and `orders-value`.
    const subject = name.replace(/^:\.[^:]*:/, '')
    return [...find('topic', subject), ...find('topic', subject.replace(/-(key|value)$/, ''))]
  }
}
