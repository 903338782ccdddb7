// Detects privilege escalation on Apache Kafka. There, a schedule topic has its own ACLs, and the scheduler delivers
// under its own principal. So write access to the schedule topic amounts to write access to the target.
//
// Millrace's authorizer cannot be reused for this check, because it applies the same ACLs to both topics.
import { listText, scheduleTopic } from '@millrace/base'
import type { Acl } from '@millrace/client'

const EVERY_USER = 'User:*'
const EVERY_HOST = '*'
const MAX_NAMED = 10

interface Writer {
  readonly principal: string
  readonly host: string
}

/**
 * Returns an error message if any user may write to a topic's schedule topic but not to the topic itself. Otherwise
 * returns null.
 */
export function scheduleAclProblem(acls: readonly Acl[], target: string): string | null {
  const topic = scheduleTopic(target)
  const [ofSchedule, ofTarget] = [aclsOfTopic(acls, topic), aclsOfTopic(acls, target)]
  if (ofSchedule.length === 0 && ofTarget.length > 0)
    return `${target} has ACLs but ${topic} has none, so allow.everyone.if.no.acl.found would let everyone write to it`
  const names = distinctWriters([...ofSchedule, ...ofTarget])
    .filter((writer) => mayWrite(ofSchedule, writer) && !mayWrite(ofTarget, writer))
    .map(({ principal, host }) => (host === EVERY_HOST ? principal : `${principal} from ${host}`))
  if (names.length === 0) return null
  const named = names.length > MAX_NAMED ? [...names.slice(0, MAX_NAMED), 'others'] : names
  return `${listText(named)} may write to ${topic}, but not to ${target}`
}

function aclsOfTopic(acls: readonly Acl[], topic: string): readonly Acl[] {
  return acls.filter(
    ({ resourceType, patternType, resourceName: name }) =>
      resourceType === 'topic' &&
      (patternType === 'prefixed' ? topic.startsWith(name) : name === topic || name === '*'),
  )
}

/**
 * Lists every combination of user and host that the ACLs distinguish. A wildcard stands for all users or hosts that no
 * ACL names.
 */
function distinctWriters(acls: readonly Acl[]): readonly Writer[] {
  const byPrincipal = Map.groupBy(acls, ({ principal }) => principal)
  const common = byPrincipal.get(EVERY_USER) ?? []
  return [...byPrincipal].flatMap(([principal, own]) =>
    Array.from(new Set([...own, ...common].map(({ host }) => host)), (host) => ({ principal, host })),
  )
}

/** As in Kafka's StandardAuthorizer: hosts are compared as text, and deny takes precedence. */
function mayWrite(acls: readonly Acl[], writer: Writer): boolean {
  const applying = acls.filter(
    ({ operation, principal, host }) =>
      (operation === 'write' || operation === 'all') &&
      (principal === EVERY_USER || principal === writer.principal) &&
      (host === EVERY_HOST || host === writer.host),
  )
  return applying.length > 0 && applying.every(({ permission }) => permission === 'allow')
}
