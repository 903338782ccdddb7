import { ErrorCode } from '@millrace/base'
import { type Acl, BatchError, type Client, KafkaError } from '@millrace/client'
import type { PageRequest } from '../page.ts'

/** The max number of names per request. */
const AT_ONCE = 500

type Asking = Pick<PageRequest, 'visitor' | 'cluster'>

/**
 * The subjects that a registry would show to this user. It requires Describe on a topic, and combines the ACLs for the subject name with those
 * for its topic. The cluster authorizes each of the two names separately; the ACLs are needed only where it allows just one.
 */
export async function visibleSubjects(
  subjects: readonly string[],
  { visitor, cluster }: Asking,
): Promise<ReadonlySet<string>> {
  const { name: user, client } = visitor
  if (user === null) return new Set(subjects)
  const allowed = await describable(client, [...new Set(subjects.flatMap(namesOf))])
  const visible = new Set<string>()
  let rules: readonly Acl[] | undefined
  for (const subject of subjects) {
    const { yes: [name] = [], no: [other] = [] } = Object.groupBy(namesOf(subject), (one) =>
      allowed.has(one) ? 'yes' : 'no',
    )
    if (name === undefined) continue
    if (other !== undefined) rules ??= await cluster.client.admin.acls.list({ resourceType: 'topic' })
    if (other === undefined || !isOverruled(rules ?? [], { user, name, other })) visible.add(subject)
  }
  return visible
}

export async function maySeeSubject(subject: string, request: Asking): Promise<boolean> {
  return (await visibleSubjects([subject], request)).has(subject)
}

/** `orders-value` and `orders` for `:.test:orders-value`. */
function namesOf(subject: string): readonly string[] {
  const name = subject.replace(/^:\.[^:]*:?/, '')
  return [...new Set([name, name.replace(/-(?:key|value)$/, '')])]
}

/** A broker rejects an unauthorized topic before it checks whether the topic exists. */
async function describable({ admin }: Client, names: readonly string[]): Promise<ReadonlySet<string>> {
  const allowed = new Set<string>()
  for (let from = 0; from < names.length; from += AT_ONCE) {
    const some = names.slice(from, from + AT_ONCE)
    const outcomes: readonly unknown[] = await admin.describeTopics(some).catch((error: unknown) => {
      if (error instanceof BatchError) return error.outcomes
      throw error
    })
    for (const [at, name] of some.entries()) if (isAllowed(outcomes[at])) allowed.add(name)
  }
  return allowed
}

const MISSING: readonly number[] = [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.INVALID_TOPIC_EXCEPTION]

function isAllowed(outcome: unknown): boolean {
  if (!(outcome instanceof Error)) return true
  if (outcome instanceof KafkaError && outcome.code === ErrorCode.TOPIC_AUTHORIZATION_FAILED) return false
  if (outcome instanceof KafkaError && MISSING.includes(outcome.code)) return true
  throw outcome
}

/** Whether the ACLs for `other` revoke the user's access to `name`. A deny ACL for some hosts is applied to all. */
function isOverruled(
  rules: readonly Acl[],
  { user, name, other }: Readonly<Record<'user' | 'name' | 'other', string>>,
): boolean {
  const ofOther = rules.filter((rule) => isAbout(rule, other))
  const denies = ({ permission, principal, operation }: Acl): boolean =>
    permission === 'deny' && ['User:*', `User:${user}`].includes(principal) && ['all', 'describe'].includes(operation)
  // Without any ACL it was allowed by `allow.everyone.if.no.acl.found`, which no longer applies once there is one.
  return ofOther.some(denies) || (ofOther.length > 0 && !rules.some((rule) => isAbout(rule, name)))
}

function isAbout({ patternType, resourceName }: Acl, name: string): boolean {
  return patternType === 'prefixed' ? name.startsWith(resourceName) : resourceName === name || resourceName === '*'
}
