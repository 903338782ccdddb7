// Finds ACLs and quotas whose names look like patterns. They cause warnings, because such a name can exist.
import type { Acl, QuotaEntity } from '@millrace/client'

/** Yields the reasons why an ACL may never apply. Each continues a sentence that begins with the ACL. */
export function* aclWarnings({ principal, resourceType, resourceName, patternType }: Acl): Generator<string> {
  if (principal !== 'User:*' && hasWildcard(principal))
    yield 'matches only a user with a * in its name. Write one name, or "*" for all.'
  if (resourceName === '*' && patternType === 'literal') return
  if (resourceType !== 'topic' && resourceName.includes('*'))
    yield `matches only a ${resourceType} with a * in its name. Write one name, or a prefix.`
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
