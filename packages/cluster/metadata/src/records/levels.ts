// A metadata level is a set of features and record types. Each node announces the newest level that it supports, and
// that number also serves as its inter-node protocol version. A cluster's level is the minimum that a node must support
// to read the cluster's metadata. It never decreases.
//
// Any new record type, file format or bucket format needs a new row in `TABLE`.
import type { ClusterImage } from '../image/image.ts'
import type { MetadataRecord, RecordName } from './records.ts'
import { TABLE_NAMES } from './table-records.ts'

interface Level {
  readonly level: number
  /** The first version of Millrace that supports the level. */
  readonly version: string
  /** The features that require this level, mapped to their names in error messages. */
  readonly features: Readonly<Record<string, string>>
  /** The records that nodes of a lower level cannot read. */
  readonly records?: readonly RecordName[]
  /**
   * Whether the cluster has reached this level by using one of its features, without finalizing an upgrade. Only the
   * levels of Millrace 0.1 need this check. That version raises the level when a feature is first used, and scripts
   * rely on that behavior.
   */
  readonly isInUse?: (image: ClusterImage) => boolean
}

const TABLE = [
  { level: 2, version: '0.1', features: { voterChanges: 'changes of the controllers' } },
  {
    level: 3,
    version: '0.1',
    features: { security: 'ACLs, credentials and quotas' },
    records: ['acl', 'scramCredential', 'clientQuota'],
    isInUse: (image) => hasMark(image, SECURITY_RECORDS),
  },
  {
    level: 4,
    version: '0.1',
    features: { splitDecisions: 'split decisions', shareGroups: 'share groups', balancer: 'automatic moves' },
    records: ['brokersLeave'],
    isInUse: hasSplitDecisions,
  },
  {
    level: 5,
    version: '0.1',
    features: { tieredStorage: 'tiered topics' },
    records: ['tierOwner', 'tierHead', 'dropTier', 'deletedTieredTopic'],
    isInUse: ({ tierOwner }) => tierOwner !== null,
  },
  { level: 6, version: '0.1', features: { directoryMoves: 'moves between disks' } },
  { level: 7, version: '0.1', features: { restorePoints: 'restore points' } },
  { level: 8, version: '0.1', features: { compressedMetadata: 'compressed metadata entries' } },
  {
    level: 9,
    version: '0.2',
    features: {
      stateRecords: 'state records',
      deleteProtection: 'topics with delete.protection',
      undelete: 'undeleted topics',
    },
    records: [
      'finalizedLevel',
      'logStart',
      ...TABLE_NAMES.filter((name) => name !== 'recoverableTopic' && name !== 'controllerTerm'),
    ],
  },
  {
    level: 10,
    version: '0.3',
    features: {
      handover: 'handovers',
      demotion: 'demoted brokers',
      deletionGuards: 'guards for deleted topics',
      transactionOutcomes: 'requests for transaction outcomes',
      controllerTerms: 'recorded controller terms',
    },
    records: ['brokerDemotion', 'brokerAwaitsIsrReplacement', 'recoverableTopic', 'controllerTerm'],
  },
  { level: 11, version: '0.4', features: { schemaValidation: 'topics with schema validation' } },
] as const satisfies readonly Level[]

type KeysOfEach<T> = T extends unknown ? keyof T : never
/** A feature that not all releases have. */
export type LevelFeature = KeysOfEach<(typeof TABLE)[number]['features']>

const LEVELS: readonly Level[] = TABLE
const BY_FEATURE = new Map(LEVELS.flatMap((row) => Object.keys(row.features).map((name) => [name, row])))
const BY_RECORD = new Map(LEVELS.flatMap(({ level, records = [] }) => records.map((name) => [name, level])))

/** The metadata level of any feature or record that is not in the level table. */
export const OLDEST_LEVEL = 1
/** The highest metadata level that this release supports. Finalizing an upgrade raises the cluster to this level. */
export const NEWEST_LEVEL = Math.max(...LEVELS.map(({ level }) => level))

/** The lowest level that has this feature. */
export function levelOfFeature(feature: LevelFeature): number {
  return (BY_FEATURE.get(feature) as Level).level
}

/** The lowest level that can read this record. */
export function levelOfRecord(name: RecordName): number {
  return BY_RECORD.get(name) ?? OLDEST_LEVEL
}

/** Whether a node or a cluster of this level has the feature. */
export function supports(level: number, feature: LevelFeature): boolean {
  return level >= levelOfFeature(feature)
}

/** The IDs of the registered brokers, running or not, whose release lacks the feature. */
export function brokersWithout({ brokers }: Pick<ClusterImage, 'brokers'>, feature: LevelFeature): number[] {
  return [...brokers.values()].filter(({ protocolVersion }) => !supports(protocolVersion, feature)).map(({ id }) => id)
}

/**
 * Returns the cluster's metadata level. A node that supports only lower levels could not read the metadata, and is not
 * allowed to join.
 */
export function metadataLevel(image: ClusterImage): number {
  return image.finalizedLevel ?? LEVELS.findLast(({ isInUse }) => isInUse?.(image))?.level ?? OLDEST_LEVEL
}

/** Explains why a node that supports only the level `supported` cannot join a cluster at `level`. */
export function describeLevelGap(supported: number, level: number): string {
  const row = LEVELS.find((candidate) => candidate.level === level)
  const target = row === undefined || row.isInUse !== undefined ? '' : ` to Millrace ${row.version} or later`
  return `the cluster is at metadata level ${level}, and the node supports only level ${supported}: upgrade it${target}`
}

/** Explains that a feature waits for the upgrade of these nodes. */
export function describeOutdatedNodes(feature: LevelFeature, nodes: readonly number[]): string {
  return `${BY_FEATURE.get(feature)?.features[feature]} require that all nodes run a release that supports them: upgrade ${nodes.join(', ')}, or unregister brokers that are gone`
}

// Millrace 0.1 writes a `metadata.version` feature record to mark which formats the log uses. The numbers in these
// markers are not metadata levels, and clients never see them.
type Mark = Extract<MetadataRecord, { readonly name: 'featureLevel' }>
const mark = (level: number): Mark => ({ name: 'featureLevel', value: { name: 'metadata.version', level } })

/** The format marker with which every metadata log begins. */
export const FIRST_MARK = mark(1)
/** The format marker that precedes the first ACL, credential or quota. */
export const SECURITY_RECORDS = mark(2)
/** The format marker after which the controller splits large decisions into parts. Small clusters never need it. */
export const SPLIT_DECISIONS = mark(3)

/** Whether the metadata log contains this format marker or a later one. */
export function hasMark({ features }: ClusterImage, { value }: Mark): boolean {
  return (features.get(value.name) ?? 0) >= value.level
}

/** Whether nodes must be able to read and complete split decisions. */
export function hasSplitDecisions(image: ClusterImage): boolean {
  return hasMark(image, SPLIT_DECISIONS)
}
