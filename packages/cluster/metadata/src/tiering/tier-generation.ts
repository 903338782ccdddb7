import type { ClusterImage } from '../image/image.ts'
import { type MetadataRecord, rowRecord } from '../records/records.ts'
import { ONLY_ROW } from '../records/table-records.ts'

/**
 * Returns the tier generation, a counter that detects lost metadata. After changing the bucket, a broker increments the
 * counter in the metadata and then writes it to the bucket. So if the bucket has the higher value, the metadata has
 * lost changes. The metadata log index could not serve this purpose, because it keeps growing after the loss and would
 * catch up.
 */
export function tierGeneration(image: Pick<ClusterImage, 'table'>): number {
  return image.table('tierGeneration').get(ONLY_ROW)?.generation ?? 0
}

/** Accepts only the successor of the current generation, so a repeated request has no effect. */
export function generationRecords(image: ClusterImage, generation: number): MetadataRecord[] {
  return generation === tierGeneration(image) + 1 ? [rowRecord('tierGeneration', ONLY_ROW, { generation })] : []
}
