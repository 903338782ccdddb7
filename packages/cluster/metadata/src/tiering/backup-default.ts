import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/** Written when a cluster is created, so that its restore points cover all topics by default. */
export const CREATED_WITH_BACKUPS: MetadataRecord = rowRecord('backupDefault', ONLY_ROW, { coversAllTopics: true })

/**
 * Whether the cluster was created by a release that supports restore points. In such a cluster, restore points cover
 * all topics by default.
 */
export function wasCreatedWithBackups(image: Pick<ClusterImage, 'table'>): boolean {
  return image.table('backupDefault').get(ONLY_ROW)?.coversAllTopics ?? false
}
