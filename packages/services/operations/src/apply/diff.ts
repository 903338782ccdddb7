// Reads the cluster state that a file covers, and plans the steps that make the cluster match the file.
import { MillraceError } from '@millrace/base'
import { findAuthorizationError } from '@millrace/client'
import type { ClusterFile } from './file/cluster-file.ts'
import { hasPrefix } from './file/names.ts'
import { Problems } from './file/problems.ts'
import { PHASES, type Planning, type Resource, type Step } from './resource.ts'
import { acls } from './resources/acls.ts'
import { connectors } from './resources/connectors.ts'
import { groups } from './resources/groups.ts'
import { quotas } from './resources/quotas.ts'
import { schemas } from './resources/schemas.ts'
import { topics } from './resources/topics.ts'
import { users } from './resources/users.ts'
import { type Target, unavailableReason } from './target.ts'
import type { ClusterPlan, ResourceKind } from './types.ts'

const RESOURCES: readonly Resource[] = [topics, groups, users, quotas, acls, schemas, connectors]

export type PlannedStep = Step & { readonly kind: ResourceKind }

export interface Diff {
  readonly clusterId: string
  readonly steps: PlannedStep[]
  readonly extra: ClusterPlan['extra'][number][]
  readonly warnings: Set<string>
  readonly problems: Problems
}

export function selectResources({ options: { skip = [] } }: Target): readonly Resource[] {
  const kinds = RESOURCES.map(({ kind }) => kind)
  const unknown = skip.find((kind) => !kinds.includes(kind))
  if (unknown !== undefined)
    throw new MillraceError('CONFIG_INVALID', `Cannot skip "${unknown}".`, { fix: `Use ${kinds.join(', ')}.` })
  return RESOURCES.filter(({ kind }) => !skip.includes(kind))
}

/**
 * Explains why a kind of resource is unavailable, such as schemas without a registry. Throws if the read failed for
 * another reason.
 */
export function explainReadFailure(kind: ResourceKind, error: unknown): string {
  const denial = findAuthorizationError(error)
  if (denial === null) return unavailableReason(error)
  throw new MillraceError('REQUEST_REFUSED', `Cannot read the ${kind}: ${denial.message}`, {
    cause: error,
    fix: `${(denial as { readonly fix?: string }).fix ?? ''}\nTo continue without them, use --skip ${kind}.`.trim(),
  })
}

export async function diffCluster(
  target: Target,
  file: ClusterFile,
  rewrites: Pick<Planning, 'updateSecrets' | 'rotatePasswords' | 'rewriteHidden'>,
): Promise<Diff> {
  const { clusterId } = await target.admin.describeCluster()
  const diff: Diff = { clusterId, steps: [], extra: [], warnings: new Set(), problems: new Problems() }
  const resources = selectResources(target).filter(
    ({ kind }) => file.owns.length + file[kind].declared.size + file[kind].deleted.size > 0,
  )
  const isOwned = (name: string): boolean => hasPrefix(file.owns, name)
  const states = await Promise.allSettled(resources.map((resource) => resource.read(target, file)))
  for (const [at, state] of states.entries()) {
    const resource = resources[at] as Resource
    const { kind } = resource
    const { declared, deleted } = file[kind]
    if (state.status === 'rejected') {
      const reason = explainReadFailure(kind, state.reason)
      const [first] = [...declared.values(), ...deleted.values()]
      if (first === undefined || target.options.development)
        diff.warnings.add(`The ${kind} are skipped, because ${reason}.`)
      else
        diff.problems.add(
          first.at,
          `The ${kind} cannot be applied, because ${reason}. To continue without them, use --skip ${kind}.`,
        )
      continue
    }
    resource.plan(state.value, {
      file,
      ...rewrites,
      principal: target.principal,
      problems: diff.problems,
      add: (step) => void diff.steps.push({ ...step, kind }),
      warn: (text) => void diff.warnings.add(text),
      found(name, owners = [name]) {
        if (!declared.has(name) && !deleted.has(name) && owners.some(isOwned)) diff.extra.push({ kind, name })
      },
      foundFields(name, { existing, listed }, owners = [name]) {
        if (!owners.some(isOwned)) return
        for (const field of existing) if (!listed?.has(field)) diff.extra.push({ kind, name, field })
      },
    })
  }
  diff.steps.sort((a, b) => PHASES.indexOf(a.phase) - PHASES.indexOf(b.phase))
  return diff
}
