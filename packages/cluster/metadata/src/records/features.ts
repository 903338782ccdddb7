import { ErrorCode, METADATA_LEVEL_FEATURE } from '@millrace/base'
import type { ClusterImage } from '../image/image.ts'
import type { MachineContext } from '../context.ts'
import { metadataLevel, NEWEST_LEVEL, OLDEST_LEVEL } from './levels.ts'
import { duplicates, Rejected, succeeded } from '../outcome.ts'
import type { MetadataRecord } from './records.ts'
import type { Decision, FeatureUpdate, RequestOf, ResponseOf } from '../requests.ts'

/** A feature of the cluster, with the levels that this release supports. */
export interface SupportedFeature {
  readonly name: string
  readonly min: number
  readonly max: number
}

const SHARE_FEATURE = 'share.version'
/** The level of `share.version` from which share groups have dead letters. */
export const DEAD_LETTERS_LEVEL = 2
/** The group setting that names the dead letter topic. */
export const DEAD_LETTER_TOPIC = 'errors.deadletterqueue.topic.name'

/**
 * The features that ApiVersions returns to clients and to `kafka-features`. Each feature is at its `min` level until it
 * is raised.
 *
 * If you add a feature whose `min` is 0, hide it from ApiVersions versions below 4 (KAFKA-17011).
 */
export const FEATURES: readonly SupportedFeature[] = [
  { name: 'eligible.leader.replicas.version', min: 1, max: 1 },
  { name: 'group.version', min: 1, max: 1 },
  { name: 'kraft.version', min: 1, max: 1 },
  { name: METADATA_LEVEL_FEATURE, min: OLDEST_LEVEL, max: NEWEST_LEVEL },
  { name: SHARE_FEATURE, min: 1, max: DEAD_LETTERS_LEVEL },
  { name: 'transaction.version', min: 2, max: 2 },
]

type ControllerLevels = RequestOf<'updateFeatures'>['controllerLevels']

const UpgradeType = { UPGRADE: 1, SAFE_DOWNGRADE: 2, UNSAFE_DOWNGRADE: 3 } as const

/** The level of a feature in this cluster; 0 if the feature does not exist. */
export function featureLevel(image: ClusterImage, feature: string): number {
  if (feature === METADATA_LEVEL_FEATURE) return metadataLevel(image)
  const supported = FEATURES.find(({ name }) => name === feature)
  return supported === undefined ? 0 : (image.features.get(feature) ?? supported.min)
}

/** The level of `share.version`: 1 has share groups, and 2 adds their dead letters. */
export function shareVersion(image: ClusterImage): number {
  return featureLevel(image, SHARE_FEATURE)
}

/** Updates all features or none. */
export function updateFeatures(
  { state }: MachineContext,
  { updates, controllerLevels, validateOnly }: RequestOf<'updateFeatures'>,
): Decision<ResponseOf<'updateFeatures'>> {
  try {
    if (duplicates(updates.map(({ name }) => name)).size > 0)
      throw new Rejected(ErrorCode.INVALID_REQUEST, 'the request names a feature twice')
    for (const update of updates) {
      const problem = levelProblem(update) ?? changeProblem(state, update, controllerLevels)
      if (problem !== null) throw new Rejected(ErrorCode.INVALID_UPDATE_VERSION, `no feature was changed: ${problem}`)
    }
    const records = updates
      .filter(({ name, level }) => level !== featureLevel(state, name))
      .map(({ name, level }): MetadataRecord =>
        name === METADATA_LEVEL_FEATURE
          ? { name: 'finalizedLevel', value: { level } }
          : { name: 'featureLevel', value: { name, level } },
      )
    return { records: validateOnly ? [] : records, response: succeeded }
  } catch (error) {
    return { records: [], response: Rejected.outcome(error) }
  }
}

function levelProblem({ name, level, upgradeType }: FeatureUpdate): string | null {
  if (!Object.values<number>(UpgradeType).includes(upgradeType)) return `upgrade type ${upgradeType} does not exist`
  const supported = FEATURES.find((feature) => feature.name === name)
  if (supported === undefined) return `the feature ${JSON.stringify(name.slice(0, 100))} does not exist`
  const { min, max } = supported
  return level >= min && level <= max ? null : `${name} supports the levels ${min} to ${max}, not ${level}`
}

function changeProblem(image: ClusterImage, update: FeatureUpdate, controllers: ControllerLevels): string | null {
  const { name, level, upgradeType } = update
  const current = featureLevel(image, name)
  if (level === current) return null
  if (name === METADATA_LEVEL_FEATURE) return finalizationProblem(image, level, controllers)
  if (level > current) return null
  if (upgradeType === UpgradeType.UPGRADE)
    return `${name} is at level ${current}; request a downgrade to set it to ${level}`
  return name === SHARE_FEATURE && upgradeType === UpgradeType.SAFE_DOWNGRADE ? lostDeadLetters(image) : null
}

/**
 * Returns the reason why the cluster cannot be finalized at `level`, or null if it can. A node that is down blocks
 * finalization, whatever level it last registered, because it may be in the middle of a rollback.
 */
function finalizationProblem(image: ClusterImage, level: number, controllers: ControllerLevels): string | null {
  const current = metadataLevel(image)
  if (level < current) return `the metadata level is ${current}, and cannot be lowered`
  const outdated = nodesBelow(image, controllers, level)
  const down = sortedIds([
    ...[...controllers.keys()].filter((id) => controllers.get(id) === null),
    ...[...image.brokers.values()].filter(({ fenced, shuttingDown }) => fenced || shuttingDown).map(({ id }) => id),
  ])
  const steps = [
    ...(outdated.length > 0 ? [`upgrade node ${outdated.join(', ')}`] : []),
    ...(down.length > 0 ? [`start node ${down.join(', ')}, or remove nodes that are gone from the cluster`] : []),
  ]
  if (steps.length === 0) return null
  return `metadata level ${level} requires that all nodes are running a release that supports it: ${steps.join('; ')}`
}

/** The IDs of the registered brokers and connected controllers whose release does not support this level. */
export function nodesBelow(image: ClusterImage, controllers: ControllerLevels, level: number): readonly number[] {
  return sortedIds([
    ...[...controllers.keys()].filter((id) => (controllers.get(id) ?? level) < level),
    ...[...image.brokers.values()].filter(({ protocolVersion }) => protocolVersion < level).map(({ id }) => id),
  ])
}

function sortedIds(ids: readonly number[]): readonly number[] {
  return [...new Set(ids)].toSorted((a, b) => a - b)
}

function lostDeadLetters(image: ClusterImage): string | null {
  for (const [group, settings] of image.configured('group'))
    if ((settings.get(DEAD_LETTER_TOPIC) ?? '').trim() !== '')
      return `group ${JSON.stringify(group.slice(0, 200))} would no longer write dead letters; remove its ${DEAD_LETTER_TOPIC} first, or request an unsafe downgrade`
  return null
}
