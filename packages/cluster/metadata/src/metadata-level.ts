import type { ClusterImage } from './image.ts'
import type { MetadataRecord } from './records.ts'

/** The feature whose level determines which records the log can have. It is not the one that Kafka's tools show. */
export const METADATA_FEATURE = 'metadata.version'
/** From this level on the log can have ACLs, SCRAM credentials and client quotas, which older releases cannot read. */
const SECURITY_LEVEL = 2
/** From this level on decisions can be divided and can record their cause. Older releases can neither complete nor read them. */
const SPLIT_DECISIONS_LEVEL = 3

/** The record after which decisions can be divided. */
export const SPLIT_DECISIONS: MetadataRecord = {
  name: 'featureLevel',
  value: { name: METADATA_FEATURE, level: SPLIT_DECISIONS_LEVEL },
}

/** Whether nodes must be able to read and complete split decisions. */
export function hasSplitDecisions({ features }: ClusterImage): boolean {
  return (features.get(METADATA_FEATURE) ?? 0) >= SPLIT_DECISIONS_LEVEL
}

/** Whether nodes must be able to read the security records, because the log has or had some. */
export function hasSecurityRecords({ features }: ClusterImage): boolean {
  return (features.get(METADATA_FEATURE) ?? 0) >= SECURITY_LEVEL
}

/** Whether nodes must be able to read the records of tiered storage. The owner is the first of them and is never removed, so they need no level. */
export function hasTierRecords({ tierOwner }: ClusterImage): boolean {
  return tierOwner !== null
}

/** Raises the level with the first of these records. */
export function withSecurityLevel(image: ClusterImage, records: readonly MetadataRecord[]): readonly MetadataRecord[] {
  if (records.length === 0 || hasSecurityRecords(image)) return records
  return [{ name: 'featureLevel', value: { name: METADATA_FEATURE, level: SECURITY_LEVEL } }, ...records]
}
