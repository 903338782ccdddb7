import { ErrorCode } from '@millrace/base'
import { type Acl, BatchError, type Client, KafkaError } from '@millrace/client'
import type { PageRequest } from '../page.ts'

/** So many names are in one request. */
const AT_ONCE = 500

type Asking = Pick<PageRequest, 'visitor' | 'cluster'>

/**
 * Those of the subjects that a registry would show to this person. It wants Describe on a topic, and takes the rules for the name of the subject together with those
 * for its topic. The cluster decides about each of the two names alone; only where it allows just one, the rules are needed.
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

/** A broker refuses a topic that somebody may not describe before it looks whether it exists. */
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

/** Whether the rules for `other` take away what the user may do with `name`. A denial for some hosts counts for all. */
function isOverruled(
  rules: readonly Acl[],
  { user, name, other }: Readonly<Record<'user' | 'name' | 'other', string>>,
): boolean {
  const ofOther = rules.filter((rule) => isAbout(rule, other))
  const denies = ({ permission, principal, operation }: Acl): boolean =>
    permission === 'deny' && ['User:*', `User:${user}`].includes(principal) && ['all', 'describe'].includes(operation)
  // Without any rule it was allowed by `allow.everyone.if.no.acl.found`, which ends with the first one.
  return ofOther.some(denies) || (ofOther.length > 0 && !rules.some((rule) => isAbout(rule, name)))
}

function isAbout({ patternType, resourceName }: Acl, name: string): boolean {
  return patternType === 'prefixed' ? name.startsWith(resourceName) : resourceName === name || resourceName === '*'
}
