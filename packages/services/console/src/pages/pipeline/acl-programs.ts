// Brokers do not report which application writes to a topic, so this file infers the writers from ACLs. The inference
// works if each application has its own user.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Acl, Client } from '@millrace/client'
import { listAcls } from '@millrace/http-auth'
import { buildUrl, type PageRequest } from '../page.ts'
import type { Program } from './program.ts'

const FRESH_MS = 10_000
const WAIT_MS = 1_000

const lists = new WeakMap<Client, { acls: readonly Acl[]; askedMs: number }>()

/**
 * Returns the ACLs, read with the user's permissions. The list is empty if there is no authorizer, access is denied, or
 * the cluster has not responded yet.
 */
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
 * Uses literal topic ACLs to infer which topics each program writes to. If a user may join exactly one group, the
 * user's writable topics become that group's outputs. A user without a group is shown as a producer.
 *
 * Users whose ACLs cover several groups (such as Connect workers) or a group pattern are ignored.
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

/**
 * Represents a user as a producer in the pipeline. A topic that the user both reads and writes is assumed to hold the
 * program's own state, such as its progress. Such topics are shown as outputs only if there are no other outputs.
 */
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
