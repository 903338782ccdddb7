import type { ClusterImage } from './image.ts'
import type { MetadataRecord } from './records.ts'
import { configRecord } from './snapshot.ts'

/** Stored as a setting, which nodes of all releases keep. No client can read or change it, because the name is not the ID of a broker. */
const RESOURCE = { kind: 'broker', name: 'founding' } as const

/** One of the first records of a new cluster. */
export const CREATED_WITH_BACKUPS: MetadataRecord = configRecord(RESOURCE, 'backups', 'true')

/** Whether the cluster was created by a release with restore points, so that they cover all topics by default. */
export function wasCreatedWithBackups(image: Pick<ClusterImage, 'configs'>): boolean {
  return image.configs(RESOURCE).has('backups')
}
