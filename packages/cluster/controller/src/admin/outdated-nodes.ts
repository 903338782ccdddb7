import { ErrorCode } from '@millrace/base'
import {
  describeOutdatedNodes,
  type LevelFeature,
  levelOfFeature,
  metadataLevel,
  nodesBelow,
  type Outcome,
  supports,
} from '@millrace/metadata'
import { DELETE_PROTECTION, parseBoolean, schemaValidation } from '@millrace/settings'
import type { AdminDeps } from './handler.ts'

const NOT_FINALIZED =
  'schema validation requires a finalized upgrade, because nodes before Millrace 0.4 would ignore it: upgrade all nodes, and run "millrace cluster finalize"'

/** The IDs of the connected controllers and registered brokers whose release lacks the feature. */
export function outdatedNodes(
  { quorum, image }: Pick<AdminDeps, 'quorum' | 'image'>,
  feature: LevelFeature,
): readonly number[] {
  return nodesBelow(image, quorum.controllerLevels, levelOfFeature(feature))
}

/** Returns an error if any node's release lacks this feature, or null if all nodes support it. */
export function upgradeProblem(deps: AdminDeps, feature: LevelFeature): (Outcome & { message: string }) | null {
  const outdated = outdatedNodes(deps, feature)
  if (outdated.length === 0) return null
  return { error: ErrorCode.UNSUPPORTED_VERSION, message: describeOutdatedNodes(feature, outdated) }
}

/**
 * Returns an error if these settings enable delete protection while any node runs a release without that feature. Such
 * a node would ignore the protection when acting as controller or partition leader. Schema validation also requires a
 * finalized upgrade, so that no leader can be rolled back to a release that ignores it.
 */
export function settingsUpgradeProblem(
  deps: AdminDeps,
  configs: readonly { readonly name: string; readonly value: string | null }[],
): Outcome | null {
  const validates = schemaValidation(new Map(configs.map(({ name, value }) => [name, value ?? '']))) !== null
  if (validates && !supports(metadataLevel(deps.image), 'schemaValidation'))
    return { error: ErrorCode.UNSUPPORTED_VERSION, message: NOT_FINALIZED }
  const protects = configs.some(({ name, value }) => name === DELETE_PROTECTION && parseBoolean(value ?? ''))
  return protects ? upgradeProblem(deps, 'deleteProtection') : null
}

/** Splits a request's items into those that can run now and those that require an upgrade first. */
export function splitByUpgrade<T>(
  items: readonly T[],
  problemOf: (item: T) => Outcome | null,
): { readonly possible: readonly T[]; readonly tooEarly: readonly (T & Outcome)[] } {
  const possible: T[] = []
  const tooEarly: (T & Outcome)[] = []
  for (const item of items) {
    const problem = problemOf(item)
    if (problem === null) possible.push(item)
    else tooEarly.push({ ...item, ...problem })
  }
  return { possible, tooEarly }
}
