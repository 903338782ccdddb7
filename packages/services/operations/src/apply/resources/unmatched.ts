// Finds ACLs and quotas that a cluster accepts but that never match. These cause warnings rather than errors, for two
// reasons: a file exported from a cluster must always be valid, and Kafka plugins can define other principal types.
import type { Acl, QuotaEntity } from '@millrace/client'

/** The operations that brokers check on a type of resource, besides `all`. */
const OPERATIONS: Readonly<Partial<Record<Acl['resourceType'], readonly string[]>>> = {
  topic: ['read', 'write', 'create', 'delete', 'alter', 'describe', 'describe-configs', 'alter-configs'],
  group: ['read', 'delete', 'describe', 'describe-configs', 'alter-configs'],
  'transactional-id': ['write', 'describe', 'two-phase-commit'],
  cluster: [
    'create',
    'delete',
    'alter',
    'describe',
    'describe-configs',
    'alter-configs',
    'cluster-action',
    'idempotent-write',
  ],
}

/** Yields the reasons why an ACL may never apply. Each continues a sentence that begins with the ACL. */
export function* aclWarnings(acl: Acl): Generator<string> {
  const { principal, host, operation, resourceType, resourceName, patternType } = acl
  const user = principal.replace(/^(?:user:\s*)+/i, '').trim()
  if (principal !== `User:${user}`) yield `matches no login. For the user ${user}, write "User:${user}".`
  else if (user !== '*' && hasWildcard(user))
    yield 'matches only a user with a * in its name. Write one name, or "*" for all.'
  if (host.includes('/')) yield 'matches no client on brokers without CIDR ranges, such as Millrace.'
  const operations = OPERATIONS[resourceType]
  if (operation !== 'all' && operations?.includes(operation) === false)
    yield `names an operation that a ${resourceType} does not have. Use ${operations.join(', ')} or all.`
  if (resourceName === '*' && patternType === 'literal') return
  const fix = 'Write one name, or a prefix with a final *.'
  if (resourceType === 'topic' && /[^\w.-]/.test(resourceName)) yield `matches no topic. ${fix}`
  else if (resourceName.includes('*')) yield `matches only a ${resourceType} with a * in its name. ${fix}`
}

/** Yields the reasons why a quota may never apply. */
export function* quotaWarnings({ user, clientId }: QuotaEntity): Generator<string> {
  if (/^user:/i.test(user ?? '')) yield 'names a principal, but quotas apply to user names. Remove "User:".'
  for (const name of [user ?? '', clientId ?? ''])
    if (hasWildcard(name) || /^[<(]default[>)]$/.test(name))
      yield `matches only the exact name "${name}". Write one name, or null for the default.`
}

/** Whether a name looks like a wildcard pattern. A certificate subject such as `CN=*.example.com` does not count. */
function hasWildcard(name: string): boolean {
  return name.replaceAll('=*.', '').includes('*')
}
