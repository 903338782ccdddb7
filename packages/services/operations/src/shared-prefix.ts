import type { Acl } from '@millrace/client'
import { TOPOLOGY } from './streams-applications.ts'

/** Whether an ACL is of the kind that gives a streams application its internal topics. */
export function ownsPrefix({ resourceType, patternType, operation, permission }: Acl): boolean {
  return resourceType === 'topic' && patternType === 'prefixed' && operation === 'delete' && permission === 'allow'
}

/**
 * Checks the ACLs of a streams application, which cover every topic that starts with its name. Returns the problem if
 * they would cover another user's application, or the other way round, and null otherwise.
 */
export function findSharedPrefix(
  { name, principal }: { readonly name: string; readonly principal: string },
  cluster: { readonly acls: readonly Acl[]; readonly topics: readonly { readonly name: string }[] },
): { readonly message: string; readonly fix: string } | null {
  const prefix = `${name}-`
  const acls = cluster.acls.filter(ownsPrefix)
  const own = acls.filter((acl) => acl.principal === principal).map(({ resourceName }) => resourceName)
  const started = cluster.topics
    .filter((topic) => topic.name.endsWith(TOPOLOGY) && topic.name.startsWith(prefix))
    .map((topic) => `${topic.name.slice(0, -TOPOLOGY.length)}-`)
  const other = [...started, ...acls.map(({ resourceName }) => resourceName)]
    .filter((found) => found.endsWith('-') && found !== prefix && !own.includes(found))
    .find((found) => found.startsWith(prefix) || prefix.startsWith(found))
  if (other === undefined) return null
  const [wide, narrow] = [name, other.slice(0, -1)].toSorted()
  return {
    message: `The ACLs for the prefix ${wide}- also allow reading and deleting the topics of the application ${narrow}.`,
    fix: `Choose a name that does not overlap, or grant each internal topic of ${wide} by name.`,
  }
}
