// Brokers do not report which application writes to a topic. Where each has its own user, the ACLs show it.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Acl, Client } from '@millrace/client'
import { listAcls } from '@millrace/http-auth'
import { buildUrl, type PageRequest } from '../page.ts'
import type { Program } from './program.ts'

const FRESH_MS = 10_000
const WAIT_MS = 1_000

const lists = new WeakMap<Client, { acls: readonly Acl[]; askedMs: number }>()

/** The ACLs, as the user reads them. Empty without an authorizer or the permission, and until a slow cluster has responded. */
export async function recentAcls({ visitor }: Pick<PageRequest, 'visitor'>): Promise<readonly Acl[]> {
  if (!(await visitor.seesCluster())) return []
  const known = lists.get(visitor.client) ?? { acls: [], askedMs: -Infinity }
  lists.set(visitor.client, known)
  if (performance.now() - known.askedMs >= FRESH_MS) {
    known.askedMs = performance.now()
    const reading = listAcls(visitor.client.admin).then(
      (acls) => (known.acls = acls ?? []),
      () => (known.acls = []),
    )
    await Promise.race([reading, sleep(WAIT_MS, undefined, { ref: false })])
  }
  return known.acls
}

/**
 * Adds what ACLs for single topics allow. A user who may join exactly one group gives it its outputs, and a user without a group is a producer. A user
 * with several groups, such as a Connect worker, or with a pattern of groups, cannot be attributed.
 */
export function withAclWrites(
  programs: readonly Program[],
  acls: readonly Acl[],
  isShown: (topic: string) => boolean,
): readonly Program[] {
  const outputs = new Map<string, readonly string[]>()
  const producers: Program[] = []
  const allowed = acls.filter(({ permission, principal }) => permission === 'allow' && principal !== 'User:*')
  for (const [principal, own] of Map.groupBy(allowed, (acl) => acl.principal)) {
    const topics = (operation: Acl['operation']): readonly string[] =>
      names(allowing(own, 'topic', operation).filter(isLiteral)).filter(isShown)
    const writes = topics('write')
    if (writes.length === 0) continue
    const groups = allowing(own, 'group', 'read')
    const [group, ...others] = names(groups)
    if (group === undefined) producers.push(producer(principal, topics('read'), writes))
    else if (others.length === 0 && groups.every(isLiteral))
      outputs.set(`group ${group}`, [...new Set([...(outputs.get(`group ${group}`) ?? []), ...writes])])
  }
  const completed = programs.map((program) =>
    program.kind === 'readers' ? { ...program, writes: outputs.get(program.id) ?? program.writes } : program,
  )
  return [...completed, ...producers]
}

function allowing(acls: readonly Acl[], type: Acl['resourceType'], wanted: Acl['operation']): readonly Acl[] {
  return acls.filter(({ resourceType, operation }) => resourceType === type && [wanted, 'all'].includes(operation))
}

function isLiteral({ patternType, resourceName }: Acl): boolean {
  return patternType === 'literal' && resourceName !== '*'
}

function names(acls: readonly Acl[]): readonly string[] {
  return [...new Set(acls.map(({ resourceName }) => resourceName))].toSorted()
}

/** A topic that it both reads and writes holds its own state, such as the progress of sending dead letters back. */
function producer(principal: string, reads: readonly string[], writes: readonly string[]): Program {
  const name = principal.replace(/^User:/, '')
  const results = writes.filter((topic) => !reads.includes(topic))
  return {
    id: `user ${principal}`,
    name,
    kind: 'readers',
    tone: '',
    tasks: '',
    about: 'producer',
    address: buildUrl(['access'], { user: name }),
    reads: reads.filter((topic) => !writes.includes(topic)),
    writes: results.length > 0 ? results : writes,
    behindMs: null,
  }
}
