import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/**
 * A counter that brokers increment after changing the bucket, and then write to the bucket. If the metadata's
 * generation is lower than the bucket's, the metadata has lost changes. The log index could not show this, because it
 * keeps growing while such a cluster runs.
 */
export function tierGeneration(image: Pick<ClusterImage, 'table'>): number {
  return image.table('tierGeneration').get(ONLY_ROW)?.generation ?? 0
}

/** Accepts only the successor of the current generation, so a repeated request has no effect. */
export function generationRecords(image: ClusterImage, generation: number): MetadataRecord[] {
  return generation === tierGeneration(image) + 1 ? [rowRecord('tierGeneration', ONLY_ROW, { generation })] : []
}
