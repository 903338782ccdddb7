import type { ClusterImage } from './image.ts'

/** The feature of share groups. Level 1 has the groups, and level 2 adds their dead letters. */
export const SHARE_FEATURE = 'share.version'

/** The level of `share.version`. Only level 2 is stored. */
export function shareVersion({ features }: ClusterImage): number {
  return features.get(SHARE_FEATURE) ?? 1
}
