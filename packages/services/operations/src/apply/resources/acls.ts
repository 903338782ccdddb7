import { getOrInsert } from '@millrace/base'
import type { Acl, Admin } from '@millrace/client'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import { findSharedPrefix, ownsPrefix } from '../../shared-prefix.ts'
import { findUnmatchableAcls } from '../../unmatchable-acls.ts'
import type { AclSpec } from '../file/cluster-file.ts'
import { ACL_RESOURCE_KEYS, aclName, hasPrefix, toUser } from '../file/names.ts'
import { locationText } from '../file/problems.ts'
import type { Operation, Phase, Planning, Resource } from '../resource.ts'
import { sortByName } from './configs.ts'
import { type AuthorizerSettings, findLockouts, findOpenings, readAuthorizerSettings } from './lockout.ts'
import { checkAlterCluster } from './preconditions.ts'
import { aclWarnings } from './unmatched.ts'

interface State {
  readonly existing: ReadonlyMap<string, Acl>
  readonly authorizer: AuthorizerSettings
  /** The declared ACLs that can never match, with the reason. */
  readonly unmatchable: ReadonlyMap<Acl, string>
  /** The cluster's topics, if the file has a streams application. */
  readonly topics: readonly { readonly name: string }[]
}

export const acls: Resource<State> = {
  kind: 'acls',

  read: async ({ admin }, file) => ({
    existing: await readAcls(admin),
    unmatchable: await findUnmatchableAcls(
      admin,
      Array.from(file.acls.declared.values(), ({ acl }) => acl),
    ),
    authorizer: await readAuthorizerSettings(admin),
    topics: file.applications.some(({ kind }) => kind === 'streams') ? await admin.listTopics() : [],
  }),

  plan(state, planning) {
    const { existing, authorizer } = state
    const { file, principal, problems, add, found, warn } = planning
    checkPrefixes(state, planning)
    const created = [...file.acls.declared].filter(([name]) => !existing.has(name))
    const deleted = [...file.acls.deleted].filter(([name]) => existing.has(name))
    const changes = { existing, created: created.map(([, { acl }]) => acl), file, principal, authorizer }
    const lockouts = findLockouts(changes)
    for (const [name, { acl, at }] of file.acls.declared)
      for (const text of aclWarnings(acl)) warn(`${locationText(at)}: "${name}" ${text}`)
    for (const { acl, at } of findOpenings(changes))
      warn(
        `${locationText(at)}: Deleting "${aclName(acl)}" leaves no ACL there, so allow.everyone.if.no.acl.found=true gives every user full access. To prevent that, keep or add an ACL.`,
      )
    const addStep = (
      [name, { acl, at }]: readonly [string, AclSpec],
      action: 'create' | 'delete',
      phase: Phase,
    ): void => {
      const message = lockouts.get(name)
      add({
        name,
        at,
        action,
        phase,
        operation: action === 'create' ? CREATE : DELETE,
        item: acl,
        ...(message !== undefined && { phase: 'lock out', risks: [{ type: 'lockout', message }] }),
      })
    }
    for (const entry of created) {
      const { acl, at } = entry[1]
      // Validate only the ACLs to be created, so that a file can still keep or delete an existing ACL that would fail
      // this check.
      const problem = state.unmatchable.get(acl)
      if (problem !== undefined) problems.add(at, problem)
      addStep(
        entry,
        'create',
        acl.permission === 'deny' ? 'deny' : acl.principal === principal ? 'allow self' : 'allow',
      )
    }
    for (const entry of deleted)
      addStep(entry, 'delete', entry[1].acl.permission === 'deny' ? 'revoke deny' : 'revoke allow')
    for (const [name, acl] of existing) found(name, owners(acl))
  },

  async export({ admin }, { prefixes, warn }) {
    const entries = new Map<string, { allow?: string[]; deny?: string[] }>()
    for (const [name, acl] of sortByName(await readAcls(admin))) {
      const { permission, operation, resourceType, patternType } = acl
      if (!owners(acl).some((owner) => hasPrefix(prefixes, owner))) continue
      if (permission === 'unknown' || [operation, resourceType, patternType].includes('unknown')) {
        warn(`An ACL of an unknown kind is omitted: ${name}.`)
        continue
      }
      const subject = exportSubject(acl)
      const entry = getOrInsert(entries, JSON.stringify(subject), () => subject)
      entry[permission] = [...(entry[permission] ?? []), operation]
    }
    return sortByName(entries).map(([, entry]) => entry)
  },
}

async function readAcls(admin: Admin): Promise<ReadonlyMap<string, Acl>> {
  return new Map((await admin.acls.list({}, LONG_TIMEOUT)).map((acl) => [aclName(acl), acl]))
}

/** Checks each prefix that a streams application gets against the ACLs that the cluster will have. */
function checkPrefixes({ existing, topics }: State, { file, problems }: Planning): void {
  const created = [...file.acls.declared].flatMap(([name, spec]) => (existing.has(name) ? [] : spec))
  const kept = [...existing].flatMap(([name, acl]) => (file.acls.deleted.has(name) ? [] : acl))
  const cluster = { acls: [...kept, ...created.map(({ acl }) => acl)], topics }
  for (const { acl, at } of created.filter((spec) => ownsPrefix(spec.acl))) {
    const { name } =
      file.applications.find((app) => app.kind === 'streams' && `${app.name}-` === acl.resourceName) ?? {}
    const shared = name === undefined ? null : findSharedPrefix({ name, principal: acl.principal }, cluster)
    if (shared === null) continue
    const accept = 'To accept the overlap, list the ACLs of the application under acls instead.'
    problems.add(at, `${shared.message} ${shared.fix} ${accept}`)
  }
}

function owners({ principal, resourceType, resourceName }: Acl): readonly string[] {
  return [toUser(principal), resourceType === 'cluster' ? '' : resourceName]
}

function exportSubject({ principal, resourceType, resourceName, patternType, host }: Acl): object {
  const key = ACL_RESOURCE_KEYS.find(([, type]) => type === resourceType)?.[0]
  const prefixed = patternType === 'prefixed'
  // A cluster file marks a prefix either with `prefixed` or with a trailing `*`, but not both. So a prefix that itself
  // ends in `*` needs the second form: `a*` is exported as `a**`.
  const needsStar = prefixed && resourceName.endsWith('*')
  return {
    user: toUser(principal),
    ...(key === undefined ? { cluster: true } : { [key]: needsStar ? `${resourceName}*` : resourceName }),
    ...(!needsStar && (prefixed || /.\*$/s.test(resourceName)) && { prefixed }),
    ...(host !== '*' && { host }),
  }
}

const CREATE: Operation<Acl> = {
  batchSize: 1_000,
  check: checkAlterCluster,
  run: ({ admin }, items) => admin.acls.create(items, LONG_TIMEOUT),
}

const DELETE: Operation<Acl> = {
  // Keep batches small, because the controller compares each filter with all ACLs.
  batchSize: 100,
  check: checkAlterCluster,
  run: async ({ admin }, items) => void (await admin.acls.delete(items, LONG_TIMEOUT)),
}
