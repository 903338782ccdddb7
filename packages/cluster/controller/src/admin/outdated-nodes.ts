import { ErrorCode } from '@millrace/base'
import { describeOutdatedNodes, type LevelFeature, levelOfFeature, nodesBelow, type Outcome } from '@millrace/metadata'
import type { AdminDeps } from './handler.ts'

/** The IDs of the connected controllers and registered brokers whose release lacks the feature. */
export function outdatedNodes(
  { quorum, image }: Pick<AdminDeps, 'quorum' | 'image'>,
  feature: LevelFeature,
): readonly number[] {
  return nodesBelow(image, quorum.controllerLevels, levelOfFeature(feature))
}

/** The response to a request that needs this feature while a node lacks it, or null if all nodes have it. */
export function upgradeProblem(deps: AdminDeps, feature: LevelFeature): (Outcome & { message: string }) | null {
  const outdated = outdatedNodes(deps, feature)
  if (outdated.length === 0) return null
  return { error: ErrorCode.UNSUPPORTED_VERSION, message: describeOutdatedNodes(feature, outdated) }
}
